# For `promtool test rules`: each alert fires for a sick cluster, and none for one that is well.
rule_files: [../../../tools/monitor/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="well"}', values: '1x30'}
      - {series: 'up{job="sick"}', values: '0x30'}
      - {series: 'sluice_build_info{job="well"}', values: '1x30'}
      - {series: 'sluice_build_info{job="sick"}', values: '1'}
      - {series: 'sluice_ready{job="well"}', values: '0 1x29'}
      - {series: 'sluice_ready{job="sick"}', values: '0x30'}
      - {series: 'sluice_groups{job="well"}', values: '10x30'}
      - {series: 'sluice_groups{job="sick"}', values: '10x30'}
      - {series: 'sluice_groups_leaderless{job="well"}', values: '0x29 3'}
      - {series: 'sluice_groups_leaderless{job="sick"}', values: '3x30'}
      - {series: 'sluice_peer_missing{job="well",peer="2"}', values: '0x28 1 1'}
      - {series: 'sluice_peer_missing{job="sick",peer="2"}', values: '1x30'}
      - {series: 'sluice_leader_changes_total{job="well"}', values: '0+1x30'}
      - {series: 'sluice_leader_changes_total{job="sick"}', values: '0+10x30'}
      - {series: 'sluice_peer_lag_seconds{job="well",peer="2"}', values: '1x30'}
      - {series: 'sluice_peer_lag_seconds{job="sick",peer="2"}', values: '0+60x30'}
      - {series: 'sluice_disk_full{job="well"}', values: '0x30'}
      - {series: 'sluice_disk_full{job="sick"}', values: '1x30'}
      - {series: 'sluice_disk_size_bytes{job="well"}', values: '1000x30'}
      - {series: 'sluice_disk_size_bytes{job="sick"}', values: '1000x30'}
      - {series: 'sluice_disk_free_bytes{job="well"}', values: '900-1x30'}
      - {series: 'sluice_disk_free_bytes{job="sick"}', values: '900-10x30'}
      - {series: 'sluice_disk_flushes_total{job="well"}', values: '0+1000x30'}
      - {series: 'sluice_disk_flushes_total{job="sick"}', values: '0+100x30'}
      - {series: 'sluice_disk_flush_seconds_total{job="well"}', values: '0+1x30'}
      - {series: 'sluice_disk_flush_seconds_total{job="sick"}', values: '0+50x30'}
      - {series: 'sluice_stage_duration_seconds_bucket{job="well",stage="commit",le="0.1"}', values: '0+9x30'}
      - {series: 'sluice_stage_duration_seconds_bucket{job="sick",stage="commit",le="0.1"}', values: '0x30'}
      - {series: 'sluice_stage_duration_seconds_bucket{job="well",stage="commit",le="1"}', values: '0+9x30'}
      - {series: 'sluice_stage_duration_seconds_bucket{job="sick",stage="commit",le="1"}', values: '0+9x30'}
      - {series: 'sluice_stage_duration_seconds_bucket{job="well",stage="commit",le="+Inf"}', values: '0+9x30'}
      - {series: 'sluice_stage_duration_seconds_bucket{job="sick",stage="commit",le="+Inf"}', values: '0+9x30'}
      - {series: 'sluice_refusals_total{job="well",code="overloaded"}', values: '5x30'}
      - {series: 'sluice_refusals_total{job="sick",code="overloaded"}', values: '0+5x30'}
      - {series: 'sluice_connections_limit{job="well"}', values: '100x30'}
      - {series: 'sluice_connections_limit{job="sick"}', values: '100x30'}
      - {series: 'sluice_client_connections{job="well"}', values: '50x30'}
      - {series: 'sluice_client_connections{job="sick"}', values: '95x30'}
      - {series: 'sluice_copy_lag_seconds{job="well"}', values: '1x30'}
      - {series: 'sluice_copy_lag_seconds{job="sick"}', values: '0+60x30'}
    promql_expr_test:
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{job="sick",alertname="SluiceNodeDown"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceNotReady"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceNoLeader"}', value: 1}
          - {labels: '{job="sick",alertname="SluicePeerMissing"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceLeadersChangeOften"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceFollowerLags"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceDiskFull"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceDiskFills"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceDiskSlow"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceCommitsSlow"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceRefuses"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceConnectionsRunOut"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceCopyLags"}', value: 1}
