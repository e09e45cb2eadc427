{{- if .Values.scaleGuard }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "flotilla.globalName" . }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ quote .Release.Namespace }}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ include "flotilla.name" . }}]
  variables:
    - {name: wanted, expression: "object.spec.?replicas.orValue(0)"}
  validations:
    # Stopping all brokers is allowed. The resize hook sets the annotation, which approves
    # one replica count for one generation of the StatefulSet.
    - expression: >-
        variables.wanted == 0 || variables.wanted >= oldObject.spec.?replicas.orValue(0) ||
        oldObject.metadata.?annotations[?'flotilla/drained'].orValue('') ==
        string(variables.wanted) + '@' + string(oldObject.metadata.?generation.orValue(0))
      message: The brokers have not been drained. Lower replicaCount with helm upgrade instead.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "flotilla.globalName" . }}
spec:
  policyName: {{ include "flotilla.globalName" . }}
  validationActions: [Deny]
{{- end }}
