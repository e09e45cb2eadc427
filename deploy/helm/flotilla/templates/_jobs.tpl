{{/*
A Job that Helm runs as a hook.
  root, suffix       the context, and the suffix of the name
  hook, weight       when Helm runs it
  retries, seconds   its limits
  pod                the arguments of flotilla.jobPod
  input              other text that must make it run again when it changes

The output of `helm template` can be applied without Helm. Nothing then deletes a finished Job,
and Kubernetes cannot change one. So there its name has a hash of its contents, and it expires.
*/}}
{{- define "flotilla.hookJob" -}}
{{- $pod := include "flotilla.jobPod" .pod -}}
{{- /* `lookup` finds nothing in `helm template`. */ -}}
{{- $offline := empty (lookup "v1" "ServiceAccount" .root.Release.Namespace "default") -}}
{{- $hash := print "-" (print $pod .input | sha256sum | trunc 7) -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "flotilla.metadata" (list .root (print .suffix (ternary $hash "" $offline))) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-weight: {{ .weight | default 0 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  backoffLimit: {{ .retries }}
  activeDeadlineSeconds: {{ .seconds }}
  {{- if $offline }}
  ttlSecondsAfterFinished: 3600
  {{- end }}
  template: {{- $pod | nindent 4 }}
{{- end }}
