# A cluster of three brokers on Kubernetes. This file is also a kustomize base
# (deploy/kustomization.yaml).
#
#     kubectl apply -f deploy/kubernetes.yaml
#
# Clients in the cluster connect to flotilla:9092. Any key of server.properties
# can be set below, as described in docs/containers.md. For details, see
# docs/kubernetes-manifest.md.
apiVersion: v1
kind: Service
metadata:
  name: flotilla
  labels: {app.kubernetes.io/name: flotilla}
spec:
  clusterIP: None
  # Brokers must resolve each other's names before any of them is ready, and
  # clients must resolve every broker that a Metadata response lists.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: flotilla}
  ports:
    - {name: kafka, port: 9092}
    - {name: peers, port: 9093}
    - {name: admin, port: 9644}
---
# The whole cluster at one address, for `kubectl port-forward` or, with
# `type: LoadBalancer`, for clients outside Kubernetes. It serves once the
# brokers have the settings of deploy/gateway.env.
apiVersion: v1
kind: Service
metadata:
  name: flotilla-gateway
  labels: {app.kubernetes.io/name: flotilla}
spec:
  selector: {app.kubernetes.io/name: flotilla}
  ports:
    - {name: gateway, port: 9094}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flotilla
  labels: {app.kubernetes.io/name: flotilla}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: flotilla
  labels: {app.kubernetes.io/name: flotilla}
spec:
  serviceName: flotilla
  replicas: 3
  # All brokers must run at the same time to form the cluster.
  podManagementPolicy: Parallel
  # Each broker is restarted only after the previous one has caught up.
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla}
    spec:
      terminationGracePeriodSeconds: 60
      # Otherwise a service named flotilla-... or kafka-... would create
      # environment variables that look like broker settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        seccompProfile: {type: RuntimeDefault}
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 0
        fsGroup: 0
        fsGroupChangePolicy: OnRootMismatch
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: flotilla}
      containers:
        - name: flotilla
          image: flotilla:0.7.0
          imagePullPolicy: IfNotPresent
          env:
            # A broker's node.id is its pod's ordinal plus one, and its address
            # is the pod's name.
            - name: FLOTILLA_SEEDS
              value: flotilla-0.flotilla:9093,flotilla-1.flotilla:9093,flotilla-2.flotilla:9093
            # Advertise the same host name as in the seeds, so that a
            # certificate for peer.tls needs only that name.
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: FLOTILLA_ADVERTISED_PEER_LISTENER, value: "$(POD_NAME).flotilla:9093"}
            - {name: FLOTILLA_DEFAULT_REPLICATION_FACTOR, value: "3"}
            - {name: FLOTILLA_TOPIC_DELETE_GRACE_MS, value: "3600000"}
            - {name: FLOTILLA_MIN_INSYNC_REPLICAS, value: "2"}
            - {name: FLOTILLA_ADMIN_LISTENER, value: "0.0.0.0:9644"}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: peers, containerPort: 9093}
            - {name: admin, containerPort: 9644}
          # Log recovery can take several minutes.
          startupProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            timeoutSeconds: 5
            failureThreshold: 6
          # A broker stays ready when others fail, even as the only survivor.
          # It becomes unready if its disk hangs or its links lose packets.
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
