# The settings that all brokers of compose.yaml share.

services:
  broker:
    image: ${FLOTILLA_IMAGE:-flotilla}
    restart: unless-stopped
    stop_grace_period: 60s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      # The brokers that form the cluster, and that later ones contact to join it.
      # A broker's id is the number in its host name plus one.
      FLOTILLA_SEEDS: flotilla-0:9093,flotilla-1:9093,flotilla-2:9093
      FLOTILLA_LISTENERS: NETWORK://:19092,HOST://:9092
      FLOTILLA_LISTENER_SECURITY_PROTOCOL_MAP: NETWORK:SASL_SSL,HOST:SASL_SSL
      FLOTILLA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/broker.pem
      FLOTILLA_SSL_TRUSTSTORE_LOCATION: /etc/kafka/secrets/ca.pem
      FLOTILLA_PEER_TLS: required
      FLOTILLA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
      FLOTILLA_BOOTSTRAP_USERS_FILE: /etc/kafka/secrets/users
      FLOTILLA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      FLOTILLA_SUPER_USERS: User:admin
      # The admin port has no authentication. For Prometheus, use 0.0.0.0:9644.
      FLOTILLA_ADMIN_LISTENER: 127.0.0.1:9644
      FLOTILLA_DEFAULT_REPLICATION_FACTOR: 3
      FLOTILLA_MIN_INSYNC_REPLICAS: 2
      FLOTILLA_TOPIC_DELETE_GRACE_MS: 3600000
      # BOOTSTRAP_TOPICS: orders:12:3,payments:6:3
      BOOTSTRAP_TOPICS_COMMAND_CONFIG: /etc/kafka/secrets/admin.properties
      # Any key of server.properties can be set here, with _ in place of dots.
