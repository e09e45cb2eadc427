{{- /*
A rollback runs the hooks of the revision that it returns to, and renders nothing. So every
revision has these hooks, and they find out at run time whether brokers have to restart or leave.
*/ -}}
{{- define "flotilla.resizeMetadata" -}}
{{ include "flotilla.metadata" (list (first .) "-resize") }}
annotations:
  helm.sh/hook: pre-upgrade,pre-rollback
  helm.sh/hook-weight: {{ last . | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- $name := include "flotilla.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "flotilla.resizeMetadata" (list . 0) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "flotilla.resizeMetadata" (list . 0) | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "flotilla.resizeMetadata" (list . 1) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-resize}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}-resize
    namespace: {{ quote .Release.Namespace }}
---
{{- /* The check runs in the update's image, which can be older than the chart. So the chart has the script. */}}
{{- $check := dict }}
{{- range list "check" "check.awk" }}
  {{- /* Git on Windows can add carriage returns. */}}
  {{- $_ := set $check . ($.Files.Get (print "files/" .) | replace "\r" "") }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "flotilla.resizeMetadata" (list . 0) | nindent 2 }}
data: {{- toYaml $check | nindent 2 }}
---
{{ include "flotilla.hookJob" (dict "root" . "suffix" "-check" "hook" "pre-upgrade,pre-rollback" "weight" 2
     "retries" 0 "seconds" 3600 "input" (toYaml $check)
     "pod" (dict "root" . "script" "check" "command" "/mnt/check/check"
                 "args" (list $name .Values.replicaCount (include "flotilla.brokerHash" .) (.Values.forceUpdate | default false))
                 "volume" (dict "configMap" (dict "name" (print $name "-resize") "defaultMode" 0555))
                 "account" (print $name "-resize") "optionalSecrets" true)) }}
---
{{ include "flotilla.hookJob" (dict "root" . "suffix" "-resize" "hook" "pre-upgrade,pre-rollback" "weight" 3
     "retries" 1 "seconds" 86400
     "pod" (dict "root" . "script" "resize" "args" (list $name .Values.replicaCount)
                 "account" (print $name "-resize") "optionalSecrets" true)) }}
