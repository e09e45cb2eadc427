{{- /* Rules between values. They are here because the schema cannot explain a failure. */ -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,43}[a-z0-9])?$" (include "flotilla.name" .)) }}
  {{- fail "The name must be a DNS label of at most 45 characters. Set fullnameOverride." }}
{{- end }}
{{- with .Values }}
{{- if and .tls.enabled (not .tls.certManager.enabled) (not (and .tls.secretName .tls.peerSecretName)) }}
  {{- fail "tls.enabled needs tls.secretName and tls.peerSecretName, or tls.certManager.enabled." }}
{{- end }}
{{- if and (not .tls.enabled) (or .tls.certManager.enabled .tls.secretName .tls.peerSecretName) }}
  {{- fail "Certificates have no effect without tls.enabled." }}
{{- end }}
{{- if and .auth.enabled (not (and .tls.enabled .auth.adminSecretName)) }}
  {{- fail "auth.enabled needs tls.enabled and auth.adminSecretName." }}
{{- end }}
{{- if and (not .auth.enabled) (or .acls .roles .auth.adminSecretName) }}
  {{- fail "acls, roles and auth.adminSecretName have no effect without auth.enabled." }}
{{- end }}
{{- if and (.apply).prune (regexMatch `^0\.[0-6]\.` (.image.tag | default "")) }}
  {{- fail "apply.prune needs an image of 0.7.0 or later. An earlier one would delete nothing." }}
{{- end }}
{{- range .users }}
  {{- if and $.Values.auth.enabled (eq .name "admin") }}
    {{- fail "users cannot contain admin, whose password comes from auth.adminSecretName." }}
  {{- end }}
{{- end }}
{{- range $name, $feature := pick . "gateway" "console" "registry" }}
  {{- if and $feature.enabled (ne (($feature.service).type | default "ClusterIP") "ClusterIP") (not $.Values.auth.enabled) }}
    {{- fail (printf "%s.service.type exposes the cluster, so it needs auth.enabled." $name) }}
  {{- end }}
{{- end }}
{{- if .gateway.enabled }}
  {{- $host := include "flotilla.gatewayHost" $ }}
  {{- if and .tls.enabled (ne (dig "peer.tls" "required" (.config | default dict) | toString) "required") }}
    {{- fail "A gateway with TLS needs peer.tls=required. Disable the gateway until then." }}
  {{- end }}
  {{- if and (ne .gateway.service.type "ClusterIP") (not .gateway.host) }}
    {{- fail "Set gateway.host to the name that outside clients connect to. Otherwise the brokers send them to localhost." }}
  {{- end }}
  {{- if and (eq .gateway.service.type "NodePort") (not .gateway.port) }}
    {{- fail "Set gateway.port to a free node port, usually from 30000 to 32767." }}
  {{- end }}
  {{- if or (has $host (list "0.0.0.0" "::")) (not (regexMatch "^[A-Za-z0-9._-]+$|^([0-9A-Fa-f]*:){2,7}[0-9A-Fa-f.]*$" $host)) }}
    {{- fail "gateway.host must be one host name or IP address that clients can connect to, without a scheme or port." }}
  {{- end }}
{{- end }}
{{- range $section, $entries := pick . "topics" "groups" "acls" "roles" "quotas" }}
  {{- range $i, $entry := $entries }}
    {{- range $key, $value := omit $entry "partitions" "replication-factor" "config" "cluster" "operations" }}
      {{- /* Helm has already turned 0123 into 83, and no into false. */}}
      {{- if or (kindIs "float64" $value) (kindIs "bool" $value) }}
        {{- fail (printf "Put %s[%d].%s in quotes, because Helm reads it as %v." $section $i $key $value) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range concat (list .) (.topics | default list) (.groups | default list) (.quotas | default list) }}
  {{- range $key, $value := .config }}
    {{- /* Helm reads numbers as floats, which are exact only up to 2^53. */}}
    {{- if and (kindIs "float64" $value) (ge $value 9007199254740992.0) }}
      {{- fail (printf "Put the value of %s in quotes, because Helm would round it." $key) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and .backup.enabled (eq (empty .backup.claimName) (empty .backup.url)) }}
  {{- fail "backup.enabled needs backup.claimName or backup.url, but not both." }}
{{- end }}
{{- if and .backup.tier (not .tier.url) }}
  {{- fail "backup.tier needs tier.url." }}
{{- end }}
{{- if and (or .tier.url .backup.url) (eq .s3.credentials "static") (not .s3.secretName) }}
  {{- fail "A bucket needs s3.secretName, or another source in s3.credentials." }}
{{- end }}
{{- if and .monitoring.alerts (not .monitoring.serviceMonitor) }}
  {{- fail "monitoring.alerts needs monitoring.serviceMonitor." }}
{{- end }}
{{- end }}
