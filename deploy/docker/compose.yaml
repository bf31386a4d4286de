# One server. Put the admin token and any other settings into .env, as example.env explains, and run:
#
#	docker compose up --build --wait
name: harepost
services:
  harepost:
    build:
      context: ../..
      dockerfile: deploy/Dockerfile
    restart: unless-stopped
    environment:
      HAREPOST_ADMIN_TOKEN: ${HAREPOST_ADMIN_TOKEN:?set it in .env or export it, as in openssl rand -hex 24}
      HAREPOST_JOIN_TOKEN: "" # .env may have the cluster's, which a single server refuses
    # Passes the variables of .env to the server, if that file exists: see example.env.
    env_file: ${SETTINGS_FILE:-example.env}
    # Lets the server reach a receiver on the Docker host.
    extra_hosts: ["host.docker.internal:host-gateway"]
    # Published on loopback only. Put a TLS proxy in front.
    ports:
      - "127.0.0.1:8080:8080"
    volumes:
      - data:/data
    # So "harepost demo" needs -e TMPDIR=/data in this service, and "harepost bench" needs --dir /data.
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: 65536
    # Longer than --drain-timeout (30 s) plus 2 s of possible overrun.
    stop_grace_period: 40s
volumes:
  data:
