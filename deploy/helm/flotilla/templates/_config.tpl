{{/*
The addresses of the first three brokers. They do not depend on replicaCount, so scaling
restarts no pod. Takes the context and a port.
*/}}
{{- define "flotilla.seeds" -}}
{{- range $i := until 3 -}}
{{ if $i }},{{ end }}{{ include "flotilla.name" (first $) }}-{{ $i }}.{{ include "flotilla.domain" (first $) }}:{{ last $ }}
{{- end -}}
{{- end }}

{{/* The broker settings that `config` cannot override. */}}
{{- define "flotilla.fixedConfig" -}}
{{- $host := print "$(POD_NAME)." (include "flotilla.domain" .) -}}
{{- $protocol := ternary "SASL_SSL" (ternary "SSL" "PLAINTEXT" .Values.tls.enabled) .Values.auth.enabled -}}
{{- $gateway := .Values.gateway -}}
{{- $gatewayHost := regexReplaceAll "^.*:.*$" (include "flotilla.gatewayHost" .) "[$0]" -}}
log.dirs: /var/lib/kafka/data
seeds: {{ include "flotilla.seeds" (list . 9093) }}
advertised.peer.listener: {{ $host }}:9093
admin.listener: 0.0.0.0:9644
listeners: CLIENT://:9092{{ if $gateway.enabled }},GATEWAY://:9094{{ end }}
advertised.listeners: CLIENT://{{ $host }}:9092{{ if $gateway.enabled }},GATEWAY://{{ $gatewayHost }}:{{ include "flotilla.gatewayPort" . }}{{ end }}
listener.security.protocol.map: CLIENT:{{ $protocol }}{{ if $gateway.enabled }},GATEWAY:{{ $protocol }}{{ end }}
{{- if $gateway.enabled }}
gateway.listeners: GATEWAY
{{- end }}
{{- if .Values.console.enabled }}
http.listener: 0.0.0.0:8082
{{- end }}
{{- /* With --reuse-values, an earlier release's values have no `registry`. */}}
{{- if (.Values.registry).enabled }}
schema.registry.listener: 0.0.0.0:8081
{{- end }}
{{- with include "flotilla.httpHosts" . }}
http.allowed.hosts: {{ quote . }}
{{- end }}
{{- if .Values.tls.enabled }}
ssl.keystore.location: /etc/flotilla/tls
listener.name.peer.ssl.keystore.location: /etc/flotilla/peer-tls
listener.name.peer.ssl.truststore.location: /etc/flotilla/peer-tls/ca.crt
{{- end }}
{{- if .Values.tier.url }}
tier.url: {{ quote .Values.tier.url }}
tier.s3.credentials: {{ .Values.s3.credentials }}
{{- with .Values.s3.sse }}
tier.s3.sse: {{ quote . }}
{{- end }}
{{- with .Values.s3.kmsKeyId }}
tier.s3.sse.kms.key.id: {{ quote . }}
{{- end }}
{{- end }}
{{- if .Values.auth.enabled }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- end }}
{{- end }}

{{/*
All broker settings as environment variables. Unlike a ConfigMap, these belong to one revision
of the pod template, so a bad setting cannot reach pods that the rollout has not updated.
*/}}
{{- define "flotilla.configEnv" -}}
{{- $config := include "flotilla.fixedConfig" . | fromYaml -}}
{{- range $key, $value := .Values.config -}}
  {{- if or (hasKey $config $key) (has $key (list "node.id" "broker.id" "peer.listener")) -}}
    {{- fail (printf "config cannot contain %s, because the chart sets it." $key) -}}
  {{- end -}}
  {{- /* toJson prints large numbers without an exponent. Kubernetes reads $$ as $. */ -}}
  {{- $_ := set $config $key (ternary (toString $value) (toJson $value) (kindIs "string" $value) | replace "$" "$$") -}}
{{- end -}}
{{- if .Values.tls.enabled -}}
  {{- $config = merge $config (dict "peer.tls" "required") -}}
{{- end -}}
{{- if .Values.zones.enabled -}}
  {{- $config = merge $config (dict "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector") -}}
{{- end -}}
{{- if .Values.auth.enabled -}}
  {{- $config = merge $config (dict "sasl.enabled.mechanisms" "SCRAM-SHA-512,SCRAM-SHA-256") -}}
  {{- $_ := set $config "super.users" (list "User:admin" (get $config "super.users") | compact | join ";") -}}
{{- end -}}
{{- range $key, $value := $config }}
- name: FLOTILLA_{{ $key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
  value: {{ quote $value }}
{{- end }}
{{- end }}
