# A network of p2pnode peers on one machine: 3 bootstrappers, any number of
# peers, and one with a gateway. See docs/deploy.md.
#
#	docker compose -f deploy/compose.yaml up -d
#	deploy/addresses compose > deploy/bootstrap.env
#	docker compose -f deploy/compose.yaml --profile peers up -d --scale peer=20
name: p2pnode

x-peer: &peer
  image: p2pnode:dev
  build:
    context: ..
    dockerfile: deploy/Containerfile
  command: [daemon, --network, lab, --no-mdns, --gateway, "off"]
  restart: unless-stopped
  stop_grace_period: 60s # for requests that run, then for what is being written
  read_only: true # but for the volume
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 512m
  environment: {GOMEMLIMIT: 400MiB} # beyond it, Go frees more instead of being killed
  networks: [lab]

# Peers bootstrap from the addresses that deploy/addresses has printed.
x-joining: &joining
  <<: *peer
  profiles: [peers]
  env_file: [bootstrap.env]

services:
  bootstrap-0:
    <<: *peer
    volumes: ["bootstrap-0:/data"]
  bootstrap-1:
    <<: *peer
    volumes: ["bootstrap-1:/data"]
  bootstrap-2:
    <<: *peer
    volumes: ["bootstrap-2:/data"]

  # Each of these has a volume of its own, without a name.
  peer:
    <<: *joining
    volumes: [/data]

  gateway:
    <<: *joining
    command: [daemon, --network, lab, --no-mdns, --gateway, "0.0.0.0:8080"]
    volumes: ["gateway:/data"]
    # On loopback only: the gateway serves whoever can reach it.
    ports: ["127.0.0.1:8080:8080"]

volumes:
  bootstrap-0:
  bootstrap-1:
  bootstrap-2:
  gateway:

networks:
  lab:
