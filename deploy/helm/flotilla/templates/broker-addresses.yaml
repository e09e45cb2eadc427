{{- /*
A new pod has a new IP address, which DNS caches hide from clients and brokers. With
brokerAddresses, each broker's name resolves to a service of its own instead. The names
stay the same, so this needs no restart and no new certificate.
*/}}
{{- with .Values.brokerAddresses }}
{{- if lt (len .) (int $.Values.replicaCount) }}
  {{- fail "brokerAddresses needs an address for each of the replicaCount brokers." }}
{{- end }}
{{- $name := include "flotilla.name" $ }}
{{- range $i, $address := . }}
{{- $current := dig "spec" "clusterIP" $address (lookup "v1" "Service" $.Release.Namespace (print $name "-" $i)) }}
{{- if ne $current $address }}
  {{- fail (printf "brokerAddresses cannot change %s to %s. First upgrade with an empty list." $current $address) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "flotilla.metadata" (list $ (print "-" $i)) | nindent 2 }}
    app.kubernetes.io/component: broker-address
spec:
  clusterIP: {{ quote $address }}
  publishNotReadyAddresses: true
  selector:
    {{- include "flotilla.brokerLabels" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $i }}
  ports:
    - {name: kafka, port: 9092}
    - {name: peers, port: 9093}
    - {name: admin, port: 9644}
    {{- /* Commands find the registry at the brokers' names. */}}
    {{- if ($.Values.registry).enabled }}
    - {name: registry, port: 8081}
    {{- end }}
    {{- if $.Values.console.enabled }}
    - {name: console, port: 8082}
    {{- end }}
{{- end }}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  {{- include "flotilla.metadata" (list $ "-addresses") | nindent 2 }}
    kubernetes.io/service-name: {{ $name }}
    endpointslice.kubernetes.io/managed-by: flotilla-chart
addressType: {{ ternary "IPv6" "IPv4" (contains ":" (first .)) }}
ports:
  - {name: kafka, port: 9092}
  - {name: peers, port: 9093}
endpoints:
  {{- range $i, $address := . }}
  - {hostname: {{ $name }}-{{ $i }}, addresses: [{{ quote $address }}], conditions: {ready: true}}
  {{- end }}
{{- if $.Values.monitoring.serviceMonitor }}
---
# The headless service now selects no pod, but the alerts select their metrics by its name.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- set (include "flotilla.monitoringMetadata" $ | fromYaml) "name" (print $name "-addresses") | toYaml | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "flotilla.releaseLabels" $ | nindent 6 }}
      app.kubernetes.io/component: broker-address
  endpoints:
    - port: admin
      interval: {{ $.Values.monitoring.interval }}
      relabelings:
        - {targetLabel: service, replacement: {{ $name }}}
        - {targetLabel: job, replacement: {{ $name }}}
{{- end }}
{{- end }}
