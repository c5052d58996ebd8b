# For a Prometheus inside the Kubernetes cluster. DNS lists every pod, so it needs no access to the API server.
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: p2pnode # the NodeDown alert relies on this name
    dns_sd_configs:
      - names:
          - _metrics._tcp.bootstrap.p2pnode.svc.cluster.local
          - _metrics._tcp.peers.p2pnode.svc.cluster.local
