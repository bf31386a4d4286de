# HAREPOST_ADMIN_TOKEN=$(openssl rand -hex 24) docker compose -f deploy/docker/compose.yaml up --build
name: harepost
services:
  harepost:
    build:
      context: ../..
      dockerfile: deploy/Dockerfile
    restart: unless-stopped
    environment:
      HAREPOST_ADMIN_TOKEN: ${HAREPOST_ADMIN_TOKEN:?set it, as in openssl rand -hex 24}
    # Published on loopback only. Put a TLS proxy in front.
    ports:
      - "127.0.0.1:8080:8080"
    volumes:
      - data:/data
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: 65536
    # Longer than --drain-timeout (30 s) plus 2 s of possible overrun.
    stop_grace_period: 40s
volumes:
  data:
