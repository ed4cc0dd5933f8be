# Garant on one server, in containers. docs/operations/compose.md is the guide.
#
#     docker compose up
#
# runs the demonstration. Settings go into a file .env beside this one:
#
#     GARANT_EMPTY=true            no demonstration, for your own customers
#     GARANT_DOMAIN=example.com    the same in public, with TLS and passkeys

name: garant

# What the public containers learn from .env. None of it is secret.
x-addresses: &addresses
  GARANT_DOMAIN: ${GARANT_DOMAIN:-}
  GARANT_CONSOLE_DOMAIN: ${GARANT_CONSOLE_DOMAIN:-}
  GARANT_PORTAL_DOMAIN: ${GARANT_PORTAL_DOMAIN:-}
  GARANT_STATUS_DOMAIN: ${GARANT_STATUS_DOMAIN:-}
  GARANT_CONSOLE_PORT: ${GARANT_CONSOLE_PORT:-28085}
  GARANT_PORTAL_PORT: ${GARANT_PORTAL_PORT:-28086}
  GARANT_RECEIVER_PORT: ${GARANT_RECEIVER_PORT:-28079}
  GARANT_STATUS_PORT: ${GARANT_STATUS_PORT:-28087}

x-container: &container
  image: localhost/${COMPOSE_PROJECT_NAME}:compose
  pull_policy: never
  depends_on:
    setup: {condition: service_completed_successfully}
  restart: unless-stopped
  init: true
  read_only: true
  tmpfs: ["/tmp:exec,mode=1777"] # Kafka unpacks its compression libraries there
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

services:
  # Checks the settings, writes Caddy's configuration, and ends. It is root only to hand over the backups' folder.
  setup:
    <<: *container
    build:
      context: .
      dockerfile: deploy/images/Dockerfile
      target: garant-compose
      args:
        PYTHON_IMAGE: ${PYTHON_IMAGE:-python:3.14-slim-bookworm}
    command: python -m cli.server.compose setup
    depends_on: {}
    restart: "no"
    user: root
    cap_add: [CHOWN, DAC_READ_SEARCH, SETGID, SETUID]
    network_mode: none
    env_file: &settings [{path: .env, required: false}]
    environment: &environment
      <<: *addresses
      GARANT_EMPTY: ${GARANT_EMPTY:-}
      GARANT_PUBLIC_APART: "true"
    volumes:
      - data:/var/lib/garant
      - caddy-config:/etc/caddy
      - &backups ${GARANT_BACKUP_FOLDER:-./backups}:/backups

  # Kafka, the services and the console (`garant up`), and the hourly backup.
  garant:
    <<: *container
    command: python -m cli.server.compose garant
    hostname: garant
    env_file: *settings
    environment: *environment
    volumes:
      - data:/var/lib/garant
      - portal-secrets:/run/portal
      - receiver-secrets:/run/receiver
      - *backups
    networks: [default, inside]
    # Keep 127.0.0.1: Docker's ports bypass the machine's firewall, and without a domain the console has no sign-in.
    ports:
      - 127.0.0.1:${GARANT_CONSOLE_PORT:-28085}:8085
      - 127.0.0.1:${GARANT_PORTAL_PORT:-28086}:8086
      - 127.0.0.1:${GARANT_STATUS_PORT:-28087}:8087
      - 127.0.0.1:${GARANT_RECEIVER_PORT:-28079}:8079
    stop_grace_period: 5m # the services stop first, and Kafka last
    healthcheck:
      # Not `garant ps`, which also fails while the mailbox does.
      test: test -e /tmp/started && python -c "import urllib.request as web; web.urlopen('http://127.0.0.1:8085/ready')"
      start_period: 5m

  portal:
    <<: *container
    command: python -m cli.server.compose portal
    user: 10002:10002
    environment:
      <<: *addresses
      GARANT_HOME: /run/portal
    volumes: ["portal-secrets:/run/portal:ro"]
    networks: [inside]
    healthcheck:
      test: python -c "import urllib.request as web; web.urlopen('http://127.0.0.1:8086/ready')"
      start_period: 5m

  # Agents and other monitors report to it. Until a location exists, it is only a shell that waits.
  receiver:
    <<: *container
    command: sh -c 'until test -e /run/receiver/run.receiver; do sleep 2; done; exec python -m cli.server.compose receiver'
    user: 10004:10004
    environment:
      <<: *addresses
      GARANT_HOME: /run/receiver
    volumes: ["receiver-secrets:/run/receiver:ro"]
    networks: [inside]
    healthcheck:
      test: test ! -e /run/receiver/run.receiver || python -c "import urllib.request as web; web.urlopen('http://127.0.0.1:8079/ready')"
      start_period: 5m

  # It has no secret, and serves its copy of the pages while the container `garant` is away.
  status-page:
    <<: *container
    command: python -m cli.server.compose status-page
    user: 10003:10003
    environment:
      <<: *addresses
      GARANT_HOME: /var/lib/status-page
    volumes: ["status-page:/var/lib/status-page"]
    networks: [inside]
    healthcheck:
      test: python -c "import urllib.request as web; web.urlopen('http://127.0.0.1:8090/ready')"
      start_period: 5m

  # The only container that faces the outside.
  caddy:
    <<: *container
    image: ${CADDY_IMAGE:-caddy:2}
    pull_policy: missing
    scale: 0${GARANT_DOMAIN:+1} # one with a domain, and none without
    cap_add: [NET_BIND_SERVICE]
    environment: *addresses # so that a new name restarts it
    volumes:
      - caddy-config:/etc/caddy:ro,nocopy # without the image's own Caddyfile
      - caddy-certificates:/data
    tmpfs: [/config]
    networks: [default, inside]
    ports: ["80:80", "443:443", "443:443/udp"]

networks:
  inside:
    internal: true # the portal, the receiver and the status page cannot connect to other machines

volumes:
  data:
  portal-secrets:
  receiver-secrets:
  status-page:
  caddy-config:
  caddy-certificates:
