# Three brokers with one command, after `make image`:
#
#     docker compose -f deploy/compose.yaml up -d
#
# From this machine they are localhost:9092, 9093 and 9094, from containers in
# the same network flotilla-0:19092 and so on. One broker alone:
# docker run -d -p 9092:9092 -v flotilla:/var/lib/kafka/data flotilla

x-broker: &broker
  image: flotilla
  restart: unless-stopped
  stop_grace_period: 60s

x-settings: &settings
  # Those that form the cluster at its first start. A broker's id is the number
  # of its host name plus one.
  FLOTILLA_SEEDS: flotilla-0:9093,flotilla-1:9093,flotilla-2:9093
  FLOTILLA_LISTENERS: NETWORK://:19092,HOST://:9092
  FLOTILLA_LISTENER_SECURITY_PROTOCOL_MAP: NETWORK:PLAINTEXT,HOST:PLAINTEXT
  # where `docker compose exec flotilla-0 flotilla ...` asks
  FLOTILLA_BOOTSTRAP_SERVER: localhost:19092
  FLOTILLA_DEFAULT_REPLICATION_FACTOR: 3
  FLOTILLA_MIN_INSYNC_REPLICAS: 2
  # Any key of server.properties can stand here, dots written as _:
  # FLOTILLA_NUM_PARTITIONS: 12
  # FLOTILLA_LOG_RETENTION_HOURS: 48
  # FLOTILLA_AUTO_CREATE_TOPICS_ENABLE: "false"
  # Topics that shall be there, NAME:PARTITIONS:REPLICAS,...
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
