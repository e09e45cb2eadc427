# Start a cluster of three brokers, after `make image`:
#
#     docker compose -f deploy/compose.yaml up -d
#
# Clients on the host connect to localhost:9092, 9093 and 9094. Containers in
# the same network connect to flotilla-0:19092 and so on. To run a single broker:
#
#     docker run -d -p 9092:9092 -v flotilla:/var/lib/kafka/data flotilla

x-broker: &broker
  image: flotilla
  restart: unless-stopped
  stop_grace_period: 60s

x-settings: &settings
  # The brokers that form the cluster at its first start. A broker's id is the
  # number in its host name plus one.
  FLOTILLA_SEEDS: flotilla-0:9093,flotilla-1:9093,flotilla-2:9093
  FLOTILLA_LISTENERS: NETWORK://:19092,HOST://:9092
  FLOTILLA_LISTENER_SECURITY_PROTOCOL_MAP: NETWORK:PLAINTEXT,HOST:PLAINTEXT
  # The address that `docker compose exec flotilla-0 flotilla ...` connects to.
  FLOTILLA_BOOTSTRAP_SERVER: localhost:19092
  FLOTILLA_DEFAULT_REPLICATION_FACTOR: 3
  FLOTILLA_TOPIC_DELETE_GRACE_MS: 3600000
  FLOTILLA_MIN_INSYNC_REPLICAS: 2
  # Any key of server.properties can be set here, with _ in place of dots:
  # FLOTILLA_NUM_PARTITIONS: 12
  # FLOTILLA_LOG_RETENTION_HOURS: 48
  # FLOTILLA_AUTO_CREATE_TOPICS_ENABLE: "false"
  # Topics to create at startup, as NAME:PARTITIONS:REPLICAS,...
  # BOOTSTRAP_TOPICS: orders:12:3,payments:6:3

services:
  flotilla-0:
    <<: *broker
    hostname: flotilla-0
    ports: ["9092:9092"]
    volumes: ["data-0:/var/lib/kafka/data"]
    environment:
      <<: *settings
      FLOTILLA_ADVERTISED_LISTENERS: NETWORK://flotilla-0:19092,HOST://localhost:9092
  flotilla-1:
    <<: *broker
    hostname: flotilla-1
    ports: ["9093:9092"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      FLOTILLA_ADVERTISED_LISTENERS: NETWORK://flotilla-1:19092,HOST://localhost:9093
  flotilla-2:
    <<: *broker
    hostname: flotilla-2
    ports: ["9094:9092"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      FLOTILLA_ADVERTISED_LISTENERS: NETWORK://flotilla-2:19092,HOST://localhost:9094

volumes:
  data-0:
  data-1:
  data-2:
