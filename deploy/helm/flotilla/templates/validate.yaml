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
{{- if and (not .auth.enabled) (or .acls .auth.adminSecretName) }}
  {{- fail "acls and auth.adminSecretName have no effect without auth.enabled." }}
{{- end }}
{{- range .users }}
  {{- if and $.Values.auth.enabled (eq .name "admin") }}
    {{- fail "users cannot contain admin, whose password comes from auth.adminSecretName." }}
  {{- end }}
{{- end }}
{{- range $name, $feature := pick . "gateway" "console" }}
  {{- if and $feature.enabled (ne $feature.service.type "ClusterIP") (not $.Values.auth.enabled) }}
    {{- fail (printf "%s.service.type exposes the cluster, so it needs auth.enabled." $name) }}
  {{- end }}
{{- end }}
{{- if and .gateway.enabled .tls.enabled (eq (get (.config | default dict) "peer.tls" | toString) "accept") }}
  {{- fail "A gateway with TLS needs peer.tls=required. Disable it while peer.tls is accept." }}
{{- end }}
{{- range concat (list .) (.topics | default list) }}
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
