# A network of p2pnode peers on one machine: 3 bootstrappers, any number of
# peers, and one with a gateway. The profile "cluster" adds three peers with ipfs-cluster. See docs/operate/deploy.md.
#
#	deploy/compose up -d
#	deploy/addresses compose > deploy/bootstrap.env
#	deploy/compose --profile peers up -d --scale peer=20
#
# Compose 1.29 must accept this file, so the project's name is in .env and no env_file is optional.

x-peer: &peer
  image: p2pnode:dev
  build:
    context: ..
    dockerfile: deploy/Containerfile
  command: [daemon, --network, lab, --no-mdns, --gateway, "off", --metrics, "0.0.0.0:9100"]
  restart: unless-stopped
  stop_grace_period: 60s # for requests that run, then for what is being written
  read_only: true # but for the volume
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 512m
  environment: {GOMEMLIMIT: 400MiB} # beyond it, Go frees more instead of being killed
  networks: [lab]

# The file is empty at the first start, which makes the peer IDs that it lists.
x-bootstrap: &bootstrap
  <<: *peer
  env_file: [bootstrap.env]

# Peers bootstrap from the addresses that deploy/addresses has printed.
x-joining: &joining
  <<: *peer
  profiles: [peers]
  env_file: [bootstrap.env]
  healthcheck: {test: [CMD, p2pnode, status, --quiet, --min-peers, "1"]}

# A peer that stores pins for ipfs-cluster. Only the member in its network namespace reaches the RPC.
x-store: &store
  <<: *joining
  profiles: [cluster]
  command: [daemon, --network, lab, --no-mdns, --gateway, "off", --metrics, "0.0.0.0:9100", --kubo-api, "127.0.0.1:5001"]

# Members of ipfs-cluster find each other by the addresses in cluster.env: not every network carries mDNS.
x-member: &member
  image: ipfs/ipfs-cluster:v1.1.6
  profiles: [cluster]
  user: "1000:100" # the image's own, which owns a new volume
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 1024m
  env_file: [cluster.env] # CLUSTER_SECRET; without it, each member makes up its own and stays alone
  environment:
    GOMEMLIMIT: 800MiB
    CLUSTER_REPLICATIONFACTORMIN: "2"
    CLUSTER_REPLICATIONFACTORMAX: "2"
    CLUSTER_DISABLEREPINNING: "false" # copy again what a lost member had

services:
  bootstrap-0:
    <<: *bootstrap
    volumes: ["bootstrap-0:/data"]
  bootstrap-1:
    <<: *bootstrap
    volumes: ["bootstrap-1:/data"]
  bootstrap-2:
    <<: *bootstrap
    volumes: ["bootstrap-2:/data"]

  # Each of these has a volume of its own, without a name.
  peer:
    <<: *joining
    volumes: [/data]

  gateway:
    <<: *joining
    command: [daemon, --network, lab, --no-mdns, --gateway, "0.0.0.0:8080", --metrics, "0.0.0.0:9100"]
    volumes: ["gateway:/data"]
    # On loopback only: the gateway serves whoever can reach it.
    ports: ["127.0.0.1:8080:8080"]

  store-0:
    <<: *store
    volumes: ["store-0:/data"]
  member-0:
    <<: *member
    network_mode: service:store-0
    volumes: ["member-0:/data/ipfs-cluster"]
  store-1:
    <<: *store
    volumes: ["store-1:/data"]
  member-1:
    <<: *member
    network_mode: service:store-1
    volumes: ["member-1:/data/ipfs-cluster"]
  store-2:
    <<: *store
    volumes: ["store-2:/data"]
  member-2:
    <<: *member
    network_mode: service:store-2
    volumes: ["member-2:/data/ipfs-cluster"]

volumes:
  bootstrap-0:
  bootstrap-1:
  bootstrap-2:
  gateway:
  store-0:
  member-0:
  store-1:
  member-1:
  store-2:
  member-2:

networks:
  lab:
