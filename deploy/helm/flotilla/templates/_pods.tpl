{{/* The fields that all pods share. */}}
{{- define "flotilla.pod" -}}
{{- $security := .Values.podSecurityContext -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- $security = omit $security "fsGroup" -}}
{{- end -}}
# Service links would create variables that look like broker settings.
enableServiceLinks: false
securityContext: {{- toYaml $security | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "flotilla.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The mounts that flotilla-admin uses. */}}
{{- define "flotilla.adminMounts" -}}
- {name: tmp, mountPath: /tmp}
{{- if .Values.tls.enabled }}
- {name: tls, mountPath: /etc/flotilla/tls, readOnly: true}
{{- end }}
{{- if .Values.auth.enabled }}
- {name: admin, mountPath: /etc/flotilla/admin, readOnly: true}
{{- end }}
{{- end }}

{{/*
The pod template of a job that runs one of the image's scripts as the administrator.
  root, script, args   the context, and the command
  command              the script's path, if it is not in the image
  volume               a volume source to mount at /mnt/SCRIPT
  account              a service account, if the script calls the Kubernetes API
  s3                   the `s3` values, if the script uses a bucket
  profileFile          true if the script writes the file with which plain `flotilla` connects
  optionalSecrets      true if the job can run before the Secrets exist
*/}}
{{- define "flotilla.jobPod" -}}
{{- $values := .root.Values -}}
{{- $s3 := .s3 | default dict -}}
metadata:
  labels:
    {{- include "flotilla.releaseLabels" .root | nindent 4 }}
    app.kubernetes.io/component: {{ .script }}
  {{- with $values.jobs.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "flotilla.pod" .root | nindent 2 }}
  restartPolicy: Never
  # A job can be interrupted at any point, and must not outlive its replacement.
  terminationGracePeriodSeconds: 1
  {{- if .account }}
  serviceAccountName: {{ .account }}
  {{- else }}
  {{- if $s3 }}
  # Cloud providers grant access to buckets by service account.
  serviceAccountName: {{ include "flotilla.name" .root }}
  {{- end }}
  automountServiceAccountToken: false
  {{- end }}
  containers:
    - name: {{ .script }}
      {{- include "flotilla.container" .root | nindent 6 }}
      command: [{{ .command | default (print "/usr/lib/flotilla/kubernetes/" .script) }}]
      args: {{ toStrings .args | toJson }}
      env:
        - {name: FLOTILLA_BOOTSTRAP_SERVER, value: {{ include "flotilla.seeds" (list .root 9092) | quote }}}
        {{- if .profileFile }}
        - {name: FLOTILLA_PROFILE_FILE, value: /tmp/admin.properties}
        {{- end }}
        {{- with include "flotilla.s3Env" $s3 }}{{ trim . | nindent 8 }}{{ end }}
      resources: {{- toYaml $values.jobs.resources | nindent 8 }}
      volumeMounts:
        {{- include "flotilla.adminMounts" .root | nindent 8 }}
        {{- with include "flotilla.s3Mounts" $s3 }}{{ trim . | nindent 8 }}{{ end }}
        {{- if .volume }}
        - {name: files, mountPath: /mnt/{{ .script }}}
        {{- end }}
  volumes:
    - {name: tmp, emptyDir: {medium: Memory}}
    {{- if $values.tls.enabled }}
    - name: tls
      secret:
        secretName: {{ include "flotilla.tlsSecret" .root | quote }}
        items: [{key: ca.crt, path: ca.crt}]
        optional: {{ .optionalSecrets | default false }}
    {{- end }}
    {{- if $values.auth.enabled }}
    - name: admin
      secret:
        secretName: {{ $values.auth.adminSecretName | quote }}
        items: [{key: password, path: password}]
        optional: {{ .optionalSecrets | default false }}
    {{- end }}
    {{- with include "flotilla.s3Volumes" $s3 }}{{ trim . | nindent 4 }}{{ end }}
    {{- with .volume }}
    - name: files
      {{- toYaml . | nindent 6 }}
    {{- end }}
{{- end }}
