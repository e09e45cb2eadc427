{{- $backup := .Values.backup }}
{{- if or $backup.claimName $backup.url }}
{{- /* A forgotten pod must not keep the claim from the backup job for ever. */}}
{{- $job := dict "root" . "script" "restore" "args" (list 86400) "profileFile" true }}
{{- if or $backup.url .Values.tier.url }}
  {{- $_ := set $job "s3" .Values.s3 }}
{{- end }}
{{- with $backup.claimName }}
  {{- $_ := set $job "volume" (dict "persistentVolumeClaim" (dict "claimName" .)) }}
{{- end }}
# A template for `kubectl create job --from`. Its pod only waits for `kubectl exec`, so no
# install, upgrade or sync restores anything.
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "flotilla.metadata" (list . "-restore") | nindent 2 }}
spec:
  suspend: true
  schedule: "@yearly"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        {{- include "flotilla.jobPod" $job | nindent 8 }}
{{- end }}
