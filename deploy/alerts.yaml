# Prometheus alerting rules, each with its remedy.
groups:
  - name: p2pnode
    rules:
      - alert: NodeDown
        expr: up{job="p2pnode"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Check that the daemon runs with metrics set, and read its log."
      - alert: NodeAlone
        # A relay is ready with an empty table: peers behind NAT are only clients of the DHT.
        expr: p2pnode_dht_table_peers == 0 unless p2pnode_ready == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no peer of its network"
          description: "It finds nothing and is found by nobody. p2pnode doctor says what is wrong; look at bootstrap in its configuration."
      - alert: StorageRefusesWrites
        expr: p2pnode_store_writable == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is full or read-only"
          description: "/readyz says which. Unpin something, raise storage_max, or check the disk."
      - alert: StorageNearlyFull
        expr: p2pnode_store_free_bytes >= 0 and p2pnode_store_free_bytes < 2e9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
          description: "What nobody has pinned makes room by itself; what is pinned does not. Unpin something, or give it a larger disk."
      - alert: BlocksDamaged
        expr: increase(p2pnode_store_corrupt_blocks_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found damaged blocks"
          description: "They are fetched again where a peer has them. Run p2pnode verify, and look at the disk."
      - alert: RecordsDelayed
        expr: p2pnode_dht_pending_cids > 1000 and delta(p2pnode_dht_pending_cids[30m]) >= 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} CIDs that others cannot find yet"
          description: "Their records are not getting fewer. The node may have too few peers, or a line that is too slow."
      - alert: GatewayFails
        expr: |
          sum by (instance) (rate(p2pnode_gateway_request_seconds_count{code=~"5.."}[10m]))
            > 0.1 * sum by (instance) (rate(p2pnode_gateway_request_seconds_count[10m]))
          and sum by (instance) (increase(p2pnode_gateway_request_seconds_count{code=~"5.."}[10m])) >= 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot answer a tenth of the gateway's requests"
          description: "504 is content that nobody has, or that cannot be reached; p2pnode doctor CID says which."
      - alert: RelayFull
        expr: |
          increase(p2pnode_relay_refused_reservations_total{reason="full"}[15m]) > 0
            or increase(p2pnode_relay_refused_circuits_total{reason="full"}[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses peers that it should relay for"
          description: "It is at its limit of reservations or circuits. Run a second relay, or restrict this one with relay_allow."
      - alert: CopiesMissing
        # A daemon exports the first pair, and p2pnode folders run the second.
        expr: p2pnode_share_copies < p2pnode_share_copies_wanted or p2pnode_folder_copies < p2pnode_folder_copies_wanted
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.share }}{{ $labels.folder }} on {{ $labels.instance }} has only {{ $value }} copies of its newest version"
          description: "p2pnode shares ls names the followers that are lost or behind. Repair them, or retire them with p2pnode shares forget."
      - alert: PinBehind
        expr: p2pnode_pin_behind == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks the newest version of {{ $labels.name }} ({{ $labels.follows }})"
          description: "p2pnode doctor says why. The version may not fit, its sources may be away, or the ticket may have ended."
      - alert: FolderFails
        expr: p2pnode_folder_problem == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot {{ $labels.role }} {{ $labels.folder }}"
          description: "p2pnode folders ls names the problem."
