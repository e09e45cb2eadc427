{{- if .Values.backup.enabled }}
{{- $backup := .Values.backup }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "flotilla.metadata" (list . "-backup") | nindent 2 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A job whose pod cannot start would block all later ones. An interrupted backup resumes.
      activeDeadlineSeconds: 86400
      template:
        {{- include "flotilla.jobPod" (dict "root" . "script" "backup"
              "args" (list (print "/mnt/backup/" $backup.directory) (int $backup.keep))
              "volume" (dict "persistentVolumeClaim" (dict "claimName" $backup.claimName))) | nindent 8 }}
{{- end }}
