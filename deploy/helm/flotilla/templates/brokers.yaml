apiVersion: v1
kind: ServiceAccount
metadata: {{- include "flotilla.metadata" (list . "") | nindent 2 }}
  {{- with .Values.s3.serviceAccountAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "flotilla.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "flotilla.brokerLabels" . | nindent 6 }}
---
{{- /*
The seeds after the first three. Without them, three empty brokers would form a new cluster while
others still have data. They are not in the pod template, so that scaling restarts no pod.
*/}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "flotilla.metadata" (list . "-seeds") | nindent 2 }}
data:
  more: "{{ range untilStep 3 (min .Values.replicaCount 7 | int) 1 }},{{ include "flotilla.name" $ }}-{{ . }}.{{ include "flotilla.domain" $ }}:9093{{ end }}"
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "flotilla.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ include "flotilla.name" . }}
  replicas: {{ .Values.replicaCount }}
  # No broker is ready until all seeds run.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "flotilla.brokerLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "flotilla.brokerLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: flotilla
        flotilla/template: {{ include "flotilla.brokerHash" . | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "flotilla.brokerSpec" . }}
  # The claims outlive a scale-down and an uninstall.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        annotations:
          # The claims inherit the instance label, by which Argo CD may select what it deletes.
          argocd.argoproj.io/sync-options: Prune=false,Delete=false
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}

{{- /* Identifies the pod template, so that a hook can find the pods that an update will restart. */}}
{{- define "flotilla.brokerHash" -}}
{{ list (include "flotilla.brokerSpec" . | fromYaml) .Values.podLabels .Values.podAnnotations | toJson | sha256sum | trunc 16 }}
{{- end }}

{{- /* The spec of the pod template above, with its indentation. */}}
{{- define "flotilla.brokerSpec" }}
      {{- $s3 := ternary (dict) .Values.s3 (empty .Values.tier.url) }}
      {{- include "flotilla.pod" . | nindent 6 }}
      serviceAccountName: {{ include "flotilla.name" . }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not (hasKey (.Values.affinity | default dict) "podAntiAffinity") }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "flotilla.brokerLabels" . | nindent 20 }}
        {{- end }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.zones.label }}
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" .Values.zones.enabled }}
          labelSelector:
            matchLabels: {{- include "flotilla.brokerLabels" . | nindent 14 }}
      {{- if .Values.zones.enabled }}
      initContainers:
        # Only this container gets a token for the Kubernetes API.
        - name: read-zone
          {{- include "flotilla.container" . | nindent 10 }}
          command: [/usr/lib/flotilla/kubernetes/read-zone, $(NODE_NAME), {{ quote .Values.zones.label }}]
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      {{- end }}
      containers:
        - name: flotilla
          {{- include "flotilla.container" . | nindent 10 }}
          command: [/usr/lib/flotilla/kubernetes/start]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # A rollback to an older chart deletes the ConfigMap before it replaces the pods.
            - name: MORE_SEEDS
              valueFrom: {configMapKeyRef: {name: {{ include "flotilla.name" . }}-seeds, key: more, optional: true}}
            # With the pod's own broker, which may be the only survivor.
            - name: FLOTILLA_BOOTSTRAP_SERVER
              value: {{ include "flotilla.seeds" (list . 9092) }},$(POD_NAME).{{ include "flotilla.domain" . }}:9092
            {{- if .Values.tls.enabled }}
            - {name: FLOTILLA_PROFILE_FILE, value: /tmp/admin.properties}
            {{- end }}
            {{- include "flotilla.configEnv" . | trim | nindent 12 }}
            {{- with include "flotilla.s3Env" $s3 }}{{ trim . | nindent 12 }}{{ end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: peers, containerPort: 9093}
            - {name: admin, containerPort: 9644}
            {{- if .Values.gateway.enabled }}
            - {name: gateway, containerPort: 9094}
            {{- end }}
            {{- if .Values.console.enabled }}
            - {name: console, containerPort: 8082}
            {{- end }}
            {{- if (.Values.registry).enabled }}
            - {name: registry, containerPort: 8081}
            {{- end }}
          # Log recovery can take several minutes.
          startupProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            timeoutSeconds: 5
            failureThreshold: 6
          # A broker is ready once its replicas have caught up.
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            {{- include "flotilla.adminMounts" . | nindent 12 }}
            {{- if .Values.tls.enabled }}
            - {name: peer-tls, mountPath: /etc/flotilla/peer-tls, readOnly: true}
            {{- end }}
            {{- with include "flotilla.s3Mounts" $s3 }}{{ trim . | nindent 12 }}{{ end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {medium: Memory}}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ include "flotilla.tlsSecret" . | quote }}
        - name: peer-tls
          secret:
            secretName: {{ include "flotilla.peerSecret" . | quote }}
        {{- end }}
        {{- if .Values.auth.enabled }}
        - name: admin
          secret:
            secretName: {{ .Values.auth.adminSecretName | quote }}
            items: [{key: password, path: password}]
        {{- end }}
        {{- if .Values.zones.enabled }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
        {{- with include "flotilla.s3Volumes" $s3 }}{{ trim . | nindent 8 }}{{ end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
