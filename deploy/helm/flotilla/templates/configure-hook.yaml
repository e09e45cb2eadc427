{{- $sources := list (dict "configMap" (dict "name" (print (include "flotilla.name" .) "-configure"))) }}
{{- $users := list }}
{{- range $i, $user := .Values.users }}
  {{- $item := dict "key" ($user.secretKey | default "password") "path" (printf "password-%d" $i) }}
  {{- $sources = append $sources (dict "secret" (dict "name" $user.secretName "items" (list $item))) }}
  {{- $users = append $users (dict "name" $user.name "password-file" (print "/mnt/configure/" $item.path)) }}
{{- end }}
{{- $file := dict }}
{{- range $section, $entries := set (pick .Values "topics" "groups" "acls" "quotas") "users" $users }}
  {{- $_ := set $file $section ($entries | default list) }}
{{- end }}
{{- /* Images up to 0.5.0 reject this section, even if it is empty. */}}
{{- with .Values.roles }}
  {{- $_ := set $file "roles" . }}
{{- end }}
{{- /* With --reuse-values, an earlier release's values have no `apply`. */}}
{{- $apply := .Values.apply | default dict }}
{{- $args := list .Values.replicaCount "/mnt/configure/cluster.yaml" }}
{{- $confirm := dig "confirm" (list "roles") $apply }}
{{- with $apply.prune }}
  {{- $args = concat $args (list (print "--prune=" (join "," .)) "--all") }}
  {{- /* Every deletion of a user needs confirmation. */}}
  {{- if has "users" . }}
    {{- $confirm = append $confirm "users" }}
  {{- end }}
{{- end }}
{{- with $confirm }}
  {{- $args = append $args (print "--confirm=" (join "," .)) }}
{{- end }}
{{- if not $apply.allowOtherMembers }}
  {{- $args = append $args "--exact-roles" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "flotilla.metadata" (list . "-configure") | nindent 2 }}
data:
  cluster.yaml: |
    {{- toYaml $file | nindent 4 }}
---
{{- /* A rollback leaves topics alone: it could not remove partitions, and must not fail for that. */}}
{{ include "flotilla.hookJob" (dict "root" . "suffix" "-configure" "hook" "post-install,post-upgrade"
     "retries" 2 "seconds" 3600 "input" (toYaml $file)
     "pod" (dict "root" . "script" "configure" "args" $args
                 "volume" (dict "projected" (dict "sources" $sources)))) }}
