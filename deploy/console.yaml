# Add the console and the REST API to the brokers of compose.yaml, at
# http://localhost:8082, 8083 and 8084:
#
#     docker compose -f deploy/compose.yaml -f deploy/console.yaml up -d
#
# These brokers require no authentication, so the ports are published to this
# machine only.

x-http: &http
  FLOTILLA_HTTP_LISTENER: 0.0.0.0:8082

services:
  flotilla-0:
    ports: ["127.0.0.1:8082:8082"]
    environment: *http
  flotilla-1:
    ports: ["127.0.0.1:8083:8082"]
    environment: *http
  flotilla-2:
    ports: ["127.0.0.1:8084:8082"]
    environment: *http
