{{/* The variables, mounts and volumes of a pod that uses a bucket. Each takes the `s3` values. */}}
{{- define "flotilla.s3Env" -}}
{{- with .endpoint }}
- {name: AWS_ENDPOINT_URL_S3, value: {{ quote . }}}
{{- end }}
{{- with .region }}
- {name: AWS_REGION, value: {{ quote . }}}
{{- end }}
{{- if .caSecretName }}
- {name: AWS_CA_BUNDLE, value: /etc/flotilla/s3/ca.crt}
{{- end }}
{{- if .secretName }}
{{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
- name: {{ . }}
  valueFrom: {secretKeyRef: {name: {{ quote $.secretName }}, key: {{ . }}}}
{{- end }}
{{- end }}
{{- end }}

{{- define "flotilla.s3Mounts" -}}
{{- if .caSecretName }}
- {name: s3, mountPath: /etc/flotilla/s3, readOnly: true}
{{- end }}
{{- end }}

{{- define "flotilla.s3Volumes" -}}
{{- with .caSecretName }}
- name: s3
  secret:
    secretName: {{ quote . }}
    items: [{key: ca.crt, path: ca.crt}]
{{- end }}
{{- end }}
