# A three-server cluster with TLS on one machine, for trials or as a template. docs/operations/install.md#docker-compose has the commands.
# Port 7703 serves all metrics without a token, so it is not published: scrape it from the same Docker network.
x-server: &server
  image: ${HOIST_IMAGE:?set it to the image name that docker load printed, such as hoist:v1.2.3}
  restart: always
  secrets: [gossip_key]
  healthcheck:
    test: [CMD, /usr/bin/hoist, health]
    interval: 10s
    start_period: 30s

# Each service mounts only its own subfolder, which lacks ca.key and the keys of the others.
x-certificates: &certificates {type: volume, source: certificates, target: /etc/hoist, read_only: true}

x-settings: &settings
  HOIST_SERVER__BOOTSTRAP_EXPECT: 3
  HOIST_SERVER__JOIN: node-1:7702,node-2:7702,node-3:7702
  HOIST_SERVER__GOSSIP_KEY_FILE: /run/secrets/gossip_key
  # For commands inside the containers:
  HOIST_CA_FILE: /etc/hoist/ca.pem

services:
  node-1:
    <<: *server
    hostname: node-1
    ports: ["127.0.0.1:7700:7700"]
    volumes:
      - {<<: *certificates, volume: {subpath: node-1}}
      - node-1:/var/lib/hoist
    environment:
      <<: *settings
      HOIST_ADDR: https://node-1:7700
      HOIST_SERVER__HTTP: node-1:7700
      HOIST_SERVER__METRICS_HTTP: node-1:7703
      HOIST_SERVER__PEER: node-1:7701
      HOIST_SERVER__GOSSIP: node-1:7702
      HOIST_SERVER__TLS_CERT_FILE: /etc/hoist/node-1.pem
      HOIST_SERVER__TLS_KEY_FILE: /etc/hoist/node-1.key
  node-2:
    <<: *server
    hostname: node-2
    ports: ["127.0.0.1:7710:7700"]
    volumes:
      - {<<: *certificates, volume: {subpath: node-2}}
      - node-2:/var/lib/hoist
    environment:
      <<: *settings
      HOIST_ADDR: https://node-2:7700
      HOIST_SERVER__HTTP: node-2:7700
      HOIST_SERVER__METRICS_HTTP: node-2:7703
      HOIST_SERVER__PEER: node-2:7701
      HOIST_SERVER__GOSSIP: node-2:7702
      HOIST_SERVER__TLS_CERT_FILE: /etc/hoist/node-2.pem
      HOIST_SERVER__TLS_KEY_FILE: /etc/hoist/node-2.key
  node-3:
    <<: *server
    hostname: node-3
    ports: ["127.0.0.1:7720:7700"]
    volumes:
      - {<<: *certificates, volume: {subpath: node-3}}
      - node-3:/var/lib/hoist
    environment:
      <<: *settings
      HOIST_ADDR: https://node-3:7700
      HOIST_SERVER__HTTP: node-3:7700
      HOIST_SERVER__METRICS_HTTP: node-3:7703
      HOIST_SERVER__PEER: node-3:7701
      HOIST_SERVER__GOSSIP: node-3:7702
      HOIST_SERVER__TLS_CERT_FILE: /etc/hoist/node-3.pem
      HOIST_SERVER__TLS_KEY_FILE: /etc/hoist/node-3.key

  # Optional. Set HOIST_EDGE_TOKEN in .env, then: docker compose up --detach --wait edge
  edge:
    <<: *server
    profiles: [edge]
    hostname: edge
    secrets: []
    ports: ["127.0.0.1:7730:7710"]
    volumes:
      - {<<: *certificates, volume: {subpath: edge}}
      - edge:/var/lib/hoist
    command:
      - edge
      - --upstream=https://node-1:7700,https://node-2:7700,https://node-3:7700
      - --env=production
      - --http=edge:7710
      - --metrics-http=edge:7703
      - --data-dir=/var/lib/hoist
      - --tls-cert-file=/etc/hoist/edge.pem
      - --tls-key-file=/etc/hoist/edge.key
    environment:
      HOIST_TOKEN: ${HOIST_EDGE_TOKEN:-}
      HOIST_CA_FILE: /etc/hoist/ca.pem
      HOIST_ADDR: https://edge:7710

  # Run once, before the first start: docker compose run --rm certificates
  certificates:
    image: ${HOIST_IMAGE}
    profiles: [setup]
    volumes: [certificates:/etc/hoist]
    command: [certificate, create, node-1, node-2, node-3, edge, --dir, /etc/hoist, --folders]

secrets:
  gossip_key:
    environment: HOIST_GOSSIP_KEY

volumes:
  certificates:
  node-1:
  node-2:
  node-3:
  edge:
