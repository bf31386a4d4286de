# Three nodes on one machine, for trying out a cluster. In production, copy each node's
# service to its own machine.
#
#	cd deploy/docker
#	install -m 600 example.env .env    # skip this line and the next if you have a .env
#	echo "HAREPOST_ADMIN_TOKEN=$(openssl rand -hex 24)" >> .env
#	echo "HAREPOST_JOIN_TOKEN=$(openssl rand -hex 24)" >> .env
#	docker compose -f compose.cluster.yaml up --build
#
# The certs service creates a CA and reissues the node certificates at each start. In
# production, create them once on a separate machine and keep the CA key there.
name: harepost-cluster
x-node: &node
  build:
    context: ../..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  # Passes the variables of .env to the server, if that file exists: see example.env.
  env_file: ${SETTINGS_FILE:-example.env}
  # Lets the server reach a receiver on the Docker host.
  extra_hosts: ["host.docker.internal:host-gateway"]
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 65536
  # Longer than --drain-timeout (30 s) plus 2 s of possible overrun.
  stop_grace_period: 40s
  depends_on:
    certs:
      condition: service_completed_successfully
x-environment: &environment
  HAREPOST_ADMIN_TOKEN: ${HAREPOST_ADMIN_TOKEN:?set it in .env or export it, as in openssl rand -hex 24}
  HAREPOST_JOIN_TOKEN: ${HAREPOST_JOIN_TOKEN:?set it in .env or export it, as in openssl rand -hex 24}
  HAREPOST_CLUSTER_ADDR: ":7400"
  HAREPOST_JOIN: n1:7400,n2:7400,n3:7400
  HAREPOST_BOOTSTRAP_EXPECT: "3"
  HAREPOST_CLUSTER_CA: /certs/nodes/ca.pem
services:
  certs:
    build:
      context: ../..
      dockerfile: deploy/Dockerfile
    command: [cluster, certs, --out, /data/nodes, --force, --node, n1, --node, n2, --node, n3]
    healthcheck: {disable: true}
    network_mode: none
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes:
      - certs:/data
  n1:
    <<: *node
    environment:
      <<: *environment
      HAREPOST_NODE_ID: n1
      HAREPOST_CLUSTER_ADVERTISE: n1:7400
      HAREPOST_CLUSTER_CERT: /certs/nodes/n1.pem
      HAREPOST_CLUSTER_KEY: /certs/nodes/n1-key.pem
    # Published on loopback only. Put a TLS proxy in front.
    ports:
      - "127.0.0.1:8080:8080"
    volumes:
      - n1:/data
      - certs:/certs:ro
  n2:
    <<: *node
    environment:
      <<: *environment
      HAREPOST_NODE_ID: n2
      HAREPOST_CLUSTER_ADVERTISE: n2:7400
      HAREPOST_CLUSTER_CERT: /certs/nodes/n2.pem
      HAREPOST_CLUSTER_KEY: /certs/nodes/n2-key.pem
    ports:
      - "127.0.0.1:8081:8080"
    volumes:
      - n2:/data
      - certs:/certs:ro
  n3:
    <<: *node
    environment:
      <<: *environment
      HAREPOST_NODE_ID: n3
      HAREPOST_CLUSTER_ADVERTISE: n3:7400
      HAREPOST_CLUSTER_CERT: /certs/nodes/n3.pem
      HAREPOST_CLUSTER_KEY: /certs/nodes/n3-key.pem
    ports:
      - "127.0.0.1:8082:8080"
    volumes:
      - n3:/data
      - certs:/certs:ro
volumes:
  certs:
  n1:
  n2:
  n3:
