{{- $sources := list (dict "configMap" (dict "name" (print (include "flotilla.name" .) "-configure"))) }}
{{- $users := list }}
{{- range $i, $user := .Values.users }}
  {{- $item := dict "key" ($user.secretKey | default "password") "path" (printf "password-%d" $i) }}
  {{- $sources = append $sources (dict "secret" (dict "name" $user.secretName "items" (list $item))) }}
  {{- $users = append $users (dict "name" $user.name "password-file" (print "/mnt/configure/" $item.path)) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "flotilla.metadata" (list . "-configure") | nindent 2 }}
data:
  cluster.yaml: |
    {{- range $section, $entries := set (pick .Values "topics" "groups" "acls" "quotas") "users" $users }}
    {{- if $entries }}
    {{- dict $section $entries | toYaml | nindent 4 }}
    {{- end }}
    {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "flotilla.metadata" (list . "-configure") | nindent 2 }}
  annotations:
    # A rollback leaves topics alone: it could not remove partitions, and must not fail for that.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 3600
  template:
    {{- include "flotilla.jobPod" (dict "root" . "script" "configure"
          "args" (list .Values.replicaCount "/mnt/configure/cluster.yaml")
          "volume" (dict "projected" (dict "sources" $sources))) | nindent 4 }}
