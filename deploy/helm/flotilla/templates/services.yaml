apiVersion: v1
kind: Service
metadata:
  {{- include "flotilla.metadata" (list . "") | nindent 2 }}
    app.kubernetes.io/component: broker
spec:
  clusterIP: None
  # Brokers must resolve each other's names before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "flotilla.brokerLabels" . | nindent 4 }}
    {{- if .Values.brokerAddresses }}
    # No pod has this label. Without a selector, Kubernetes would keep the old endpoints.
    flotilla/addresses: static
    {{- end }}
  ports:
    - {name: kafka, port: 9092}
    - {name: peers, port: 9093}
    - {name: admin, port: 9644}
{{- $ports := dict "gateway" (include "flotilla.gatewayPort" .) "console" 8082 "registry" 8081 }}
{{- range $name, $feature := pick .Values "gateway" "console" "registry" }}
{{- if $feature.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "flotilla.metadata" (list $ (print "-" $name)) | nindent 2 }}
  {{- with ($feature.service).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ ($feature.service).type | default "ClusterIP" }}
  selector: {{- include "flotilla.brokerLabels" $ | nindent 4 }}
  ports:
    - name: {{ $name }}
      port: {{ get $ports $name }}
      targetPort: {{ $name }}
      {{- if and (eq $name "gateway") (eq $feature.service.type "NodePort") }}
      # Clients must connect to the advertised port.
      nodePort: {{ $feature.port }}
      {{- end }}
{{- end }}
{{- end }}
