# Three brokers with TLS, SCRAM and ACLs. In a copy of this folder, after `make image`:
#
#     ./secrets.sh flotilla-0 flotilla-1 flotilla-2
#     docker compose up -d
#     docker compose run --rm admin cluster health --until-healthy
#
# Clients on the host connect to localhost:9092, 9093 and 9094, and containers in the
# same network to flotilla-0:19092 and so on. broker.yaml has the brokers' settings.

services:
  flotilla-0:
    extends: {file: broker.yaml, service: broker}
    hostname: flotilla-0
    ports: ["9092:9092"]
    volumes: ["data-0:/var/lib/kafka/data", "./secrets/flotilla-0:/etc/kafka/secrets:ro,z"]
    environment:
      FLOTILLA_ADVERTISED_LISTENERS: NETWORK://flotilla-0:19092,HOST://${PUBLIC_HOST:-localhost}:9092
  flotilla-1:
    extends: {file: broker.yaml, service: broker}
    hostname: flotilla-1
    ports: ["9093:9092"]
    volumes: ["data-1:/var/lib/kafka/data", "./secrets/flotilla-1:/etc/kafka/secrets:ro,z"]
    environment:
      FLOTILLA_ADVERTISED_LISTENERS: NETWORK://flotilla-1:19092,HOST://${PUBLIC_HOST:-localhost}:9093
  flotilla-2:
    extends: {file: broker.yaml, service: broker}
    hostname: flotilla-2
    ports: ["9094:9092"]
    volumes: ["data-2:/var/lib/kafka/data", "./secrets/flotilla-2:/etc/kafka/secrets:ro,z"]
    environment:
      FLOTILLA_ADVERTISED_LISTENERS: NETWORK://flotilla-2:19092,HOST://${PUBLIC_HOST:-localhost}:9094

  # Runs one `flotilla` subcommand as the user admin. `docker compose up` does not start it.
  admin:
    image: ${FLOTILLA_IMAGE:-flotilla}
    profiles: [tools]
    entrypoint: [sh, -c, 'exec flotilla "$$@" --command-config secrets/admin.properties', sh]
    command: [cluster, health]
    healthcheck: {disable: true}
    working_dir: /etc/kafka
    volumes:
      - ./secrets/admin.properties:/etc/kafka/secrets/admin.properties:ro,z
      - ./secrets/ca.pem:/etc/kafka/secrets/ca.pem:ro,z
    environment:
      FLOTILLA_BOOTSTRAP_SERVER: flotilla-0:19092,flotilla-1:19092,flotilla-2:19092

volumes:
  data-0:
  data-1:
  data-2:
