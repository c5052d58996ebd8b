# promtool test rules alerts_test.yaml
# In each test the instance "bad" must alert, but not too early, and the others must not.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: NodeDown
    interval: 1m
    input_series:
      - {series: 'up{instance="bad",job="p2pnode"}', values: "1 0x20"}
      - {series: 'up{instance="restarted",job="p2pnode"}', values: "1 1 1 1 1 0 0 1x20"}
      - {series: 'up{instance="other",job="database"}', values: "0x20"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="NodeDown",instance="bad"}', value: 1}]
  - name: NodeAlone
    interval: 1m
    input_series:
      - {series: 'p2pnode_dht_table_peers{instance="bad"}', values: "0x20"}
      - {series: 'p2pnode_dht_table_peers{instance="joining"}', values: "0x5 3x20"}
      - {series: 'p2pnode_ready{instance="bad"}', values: "0x20"}
      - {series: 'p2pnode_dht_table_peers{instance="only-relay"}', values: "0x20"}
      - {series: 'p2pnode_ready{instance="only-relay"}', values: "1x20"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="NodeAlone",instance="bad"}', value: 1}]
  - name: StorageRefusesWrites
    interval: 1m
    input_series:
      - {series: 'p2pnode_store_writable{instance="bad"}', values: "0x20"}
      - {series: 'p2pnode_store_writable{instance="freed"}', values: "0 0 1x20"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="StorageRefusesWrites",instance="bad"}', value: 1}]
  - name: StorageNearlyFull
    interval: 1m
    input_series:
      - {series: 'p2pnode_store_free_bytes{instance="bad"}', values: "1000000000x20"}
      - {series: 'p2pnode_store_free_bytes{instance="roomy"}', values: "5000000000x20"}
      - {series: 'p2pnode_store_free_bytes{instance="unknown"}', values: "-1x20"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="StorageNearlyFull",instance="bad"}', value: 1}]
  - name: BlocksDamaged
    interval: 1m
    input_series:
      - {series: 'p2pnode_store_corrupt_blocks_total{instance="bad"}', values: "0x4 1x20"}
      - {series: 'p2pnode_store_corrupt_blocks_total{instance="long-ago"}', values: "3x20"}
      - {series: 'p2pnode_store_corrupt_blocks_total{instance="restarted"}', values: "3 3 0x20"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="BlocksDamaged",instance="bad"}', value: 1}]
  - name: RecordsDelayed
    interval: 1m
    input_series:
      - {series: 'p2pnode_dht_pending_cids{instance="bad"}', values: "2000+10x60"}
      - {series: 'p2pnode_dht_pending_cids{instance="draining"}', values: "9000-100x60"}
      - {series: 'p2pnode_dht_pending_cids{instance="few"}', values: "50x60"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 29m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 32m
        exp_samples: [{labels: '{alertname="RecordsDelayed",instance="bad"}', value: 1}]
  - name: GatewayFails
    interval: 1m
    input_series:
      - {series: 'p2pnode_gateway_request_seconds_count{instance="bad",code="504"}', values: "0+30x30"}
      - {series: 'p2pnode_gateway_request_seconds_count{instance="bad",code="200"}', values: "0+70x30"}
      - {series: 'p2pnode_gateway_request_seconds_count{instance="busy",code="504"}', values: "0+30x30"}
      - {series: 'p2pnode_gateway_request_seconds_count{instance="busy",code="200"}', values: "0+900x30"}
      - {series: 'p2pnode_gateway_request_seconds_count{instance="quiet",code="504"}', values: "0+0.2x30"}
      - {series: 'p2pnode_gateway_request_seconds_count{instance="typos",code="404"}', values: "0+30x30"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="GatewayFails",instance="bad"}', value: 1}]
  - name: RelayFull
    interval: 1m
    input_series:
      - {series: 'p2pnode_relay_refused_reservations_total{instance="bad",reason="full"}', values: "0+1x60"}
      - {series: 'p2pnode_relay_refused_reservations_total{instance="guests",reason="denied"}', values: "0+1x60"}
      - {series: 'p2pnode_relay_refused_circuits_total{instance="once",reason="full"}', values: "0 1x60"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: '{alertname="RelayFull",instance="bad"}', value: 1}]
  - name: CopiesMissing
    interval: 1m
    input_series:
      - {series: 'p2pnode_share_copies{instance="bad",share="maps"}', values: "2x40"}
      - {series: 'p2pnode_share_copies_wanted{instance="bad",share="maps"}', values: "3x40"}
      - {series: 'p2pnode_folder_copies{instance="bad",folder="/maps"}', values: "0x40"}
      - {series: 'p2pnode_folder_copies_wanted{instance="bad",folder="/maps"}', values: "1x40"}
      - {series: 'p2pnode_share_copies{instance="updated",share="maps"}', values: "0x10 3x30"}
      - {series: 'p2pnode_share_copies_wanted{instance="updated",share="maps"}', values: "3x40"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 29m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="CopiesMissing",instance="bad"}', value: 2}]
  - name: PinBehind
    interval: 1m
    input_series:
      - {series: 'p2pnode_pin_behind{instance="bad"}', values: "1x70"}
      - {series: 'p2pnode_pin_behind{instance="updated"}', values: "1x30 0x40"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 59m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="PinBehind",instance="bad"}', value: 1}]
  - name: FolderFails
    interval: 1m
    input_series:
      - {series: 'p2pnode_folder_problem{instance="bad"}', values: "1x40"}
      - {series: 'p2pnode_folder_problem{instance="retried"}', values: "1x5 0x40"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 29m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="FolderFails",instance="bad"}', value: 1}]
