# Add Prometheus to the brokers of compose.yaml, at http://localhost:9090/alerts:
#
#     docker compose -f deploy/compose.yaml -f deploy/watched.yaml up -d

services:
  # Writes the alert rules of the image's release, then exits.
  alerts:
    image: flotilla
    user: "0"
    command: ["sh", "-c", "flotilla generate alerts >/rules/flotilla.yml"]
    volumes: ["rules:/rules"]
  prometheus:
    image: prom/prometheus
    restart: unless-stopped
    depends_on:
      alerts:
        condition: service_completed_successfully
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - rules:/rules:ro
      - prometheus:/prometheus

volumes:
  prometheus:
  rules:
