{{- define "flotilla.monitoringMetadata" -}}
{{ mergeOverwrite (include "flotilla.metadata" (list . "") | fromYaml) (dict "labels" .Values.monitoring.labels) | toYaml }}
{{- end }}
{{- if .Values.monitoring.serviceMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "flotilla.monitoringMetadata" . | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "flotilla.brokerLabels" . | nindent 6 }}
  endpoints:
    - port: admin
      interval: {{ .Values.monitoring.interval }}
{{- end }}
{{- if .Values.monitoring.alerts }}
{{- /* Each metric is limited to this release, because one Prometheus may scrape several. */}}
{{- $name := include "flotilla.name" . }}
{{- $scoped := printf "${0}{namespace=%q, service=%q}" .Release.Namespace $name }}
{{- $alerts := .Files.Get "files/alerts.yaml" | fromYaml }}
{{- range $alerts.groups }}
  {{- range .rules }}
    {{- $_ := set . "expr" (regexReplaceAll `\b(flotilla|process)_\w+` .expr $scoped | replace "}{" ", ") }}
    {{- $_ := merge .labels (dict "namespace" $.Release.Namespace "service" $name) }}
  {{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "flotilla.monitoringMetadata" . | nindent 2 }}
spec: {{- toYaml $alerts | nindent 2 }}
{{- end }}
