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
      - {series: 'sluice_consumer_lag_seconds{job="well",consumer="mail"}', values: '1x28 400 400'}
      - {series: 'sluice_consumer_lag_seconds{job="sick",consumer="mail"}', values: '0+60x30'}
      - {series: 'sluice_consumer_logs_failing{job="well",consumer="mail"}', values: '0x29 1'}
      - {series: 'sluice_consumer_logs_failing{job="sick",consumer="mail"}', values: '1x30'}
      - {series: 'sluice_consumers_unreadable{job="well"}', values: '0x29 1'}
      - {series: 'sluice_consumers_unreadable{job="sick"}', values: '1x30'}
      - {series: 'sluice_copy_lag_seconds{job="well"}', values: '1x30'}
      - {series: 'sluice_copy_lag_seconds{job="sick"}', values: '0+60x30'}
      - {series: 'sluice_backup_age_seconds{job="well"}', values: '3000+60x30'}
      - {series: 'sluice_backup_age_seconds{job="sick"}', values: '0+60x30'}
      - {series: 'sluice_backup_interval_seconds{job="well"}', values: '3600x30'}
      - {series: 'sluice_backup_interval_seconds{job="sick"}', values: '60x30'}
      - {series: 'sluice_backup_failing{job="well"}', values: '0x28 1 1'}
      - {series: 'sluice_backup_failing{job="sick"}', values: '1x30'}
      - {series: 'sluice_backup_torn{job="well"}', values: '0x28 1 1'}
      - {series: 'sluice_backup_torn{job="sick"}', values: '1x30'}
      - {series: 'sluice_backup_gap_age_seconds{job="well"}', values: '3000+60x30'}
      - {series: 'sluice_backup_gap_age_seconds{job="sick"}', values: '0+60x30'}
      - {series: 'sluice_damaged_batches{job="well"}', values: '0x29 3'}
      - {series: 'sluice_damaged_batches{job="sick"}', values: '3x30'}
      - {series: 'sluice_unrepairable_batches{job="well"}', values: '0x30'}
      - {series: 'sluice_unrepairable_batches{job="sick"}', values: '1x30'}
      - {series: 'sluice_repaired_batches_total{job="well"}', values: '4x30'}
      - {series: 'sluice_repaired_batches_total{job="sick"}', values: '0x10 4x19'}
      - {series: 'sluice_groups_abstaining{job="well"}', values: '0x29 3'}
      - {series: 'sluice_groups_abstaining{job="sick"}', values: '3x30'}
      - {series: 'sluice_rollbacks_total{job="well"}', values: '0x30'}
      - {series: 'sluice_rollbacks_total{job="sick"}', values: '1x30'}
      - {series: 'sluice_took_part_rolled_back{job="well"}', values: '0x30'}
      - {series: 'sluice_took_part_rolled_back{job="sick"}', values: '1x30'}
      - {series: 'sluice_second_cluster{job="well"}', values: '0x30'}
      - {series: 'sluice_second_cluster{job="sick"}', values: '1x30'}
      - {series: 'sluice_logs_differ{job="well"}', values: '0x30'}
      - {series: 'sluice_logs_differ{job="sick"}', values: '1x30'}
      - {series: 'sluice_scrub_age_seconds{job="well"}', values: '2000000x30'}
      - {series: 'sluice_scrub_age_seconds{job="sick"}', values: '3000000x30'}
      - {series: 'sluice_peers_refused{job="well"}', values: '0x29 1'}
      - {series: 'sluice_peers_refused{job="sick"}', values: '1x30'}
      - {series: 'sluice_disk_hung{job="well"}', values: '0x29 1'}
      - {series: 'sluice_disk_hung{job="sick"}', values: '1x30'}
      - {series: 'sluice_descriptors_missing{job="well"}', values: '0x29 1'}
      - {series: 'sluice_descriptors_missing{job="sick"}', values: '1x30'}
      - {series: 'sluice_index_unwritable{job="well"}', values: '0x29 1'}
      - {series: 'sluice_index_unwritable{job="sick"}', values: '1x30'}
      - {series: 'sluice_groups_missing{job="well"}', values: '0x30'}
      - {series: 'sluice_groups_missing{job="sick"}', values: '1x30'}
      - {series: 'sluice_clock_error_seconds{job="well"}', values: '0x30'}
      - {series: 'sluice_clock_error_seconds{job="sick"}', values: '1x30'}
      - {series: 'sluice_certificate_expires_soon{job="well"}', values: '0x30'}
      - {series: 'sluice_certificate_expires_soon{job="sick"}', values: '1x30'}
      - {series: 'sluice_certificate_expired{job="well"}', values: '0x30'}
      - {series: 'sluice_certificate_expired{job="sick"}', values: '1x30'}
      - {series: 'sluice_access_problem{job="well"}', values: '0x29 1'}
      - {series: 'sluice_access_problem{job="sick"}', values: '1x30'}
      - {series: 'sluice_replicas_stopped{job="well"}', values: '0x29 1'}
      - {series: 'sluice_replicas_stopped{job="sick"}', values: '1x30'}
      - {series: 'sluice_replicas_differ{job="well"}', values: '0x30'}
      - {series: 'sluice_replicas_differ{job="sick"}', values: '1x30'}
      - {series: 'sluice_groups_unproven{job="well"}', values: '0x29 1'}
      - {series: 'sluice_groups_unproven{job="sick"}', values: '1x30'}
      - {series: 'sluice_groups_cut_short{job="well"}', values: '0x30'}
      - {series: 'sluice_groups_cut_short{job="sick"}', values: '1x30'}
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
          - {labels: '{job="sick",alertname="SluiceDamageLasts"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceEntriesUnrepairable"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceDiskRots"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceAbstains"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceRolledBack"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceTookPartRolledBack"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceSecondCluster"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceLogsDiffer"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceScrubOverdue"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceConnectionsRunOut"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceBackupOld"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceBackupFails"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceBackupTorn"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceBackupGap"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceConsumerLags"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceConsumerFails"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceConsumersUnreadable"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceCopyLags"}', value: 1}
          - {labels: '{job="sick",alertname="SluicePeerRefused"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceDiskHangs"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceDescriptorsMissing"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceIndexUnwritable"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceGroupsMissing"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceClockWrong"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceCertificateExpires"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceCertificateExpired"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceAccessProblem"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceReplicaStopped"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceReplicasDiffer"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceUnproven"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceEntriesLost"}', value: 1}

  # An outage of all nodes. Prometheus keeps the targets of `down`, and loses those of `gone`. A copy is no cluster.
  - interval: 1m
    input_series:
      - {series: 'up{job="down",instance="a"}', values: '1x5 0x1500 1x10'}
      - {series: 'sluice_build_info{job="down",instance="a"}', values: '1x5 stale _x1500 1x10'}
      - {series: 'sluice_groups{job="down",instance="a"}', values: '1x5 stale _x1500 1x10'}
      - {series: 'up{job="gone",instance="a"}', values: '1x5 stale'}
      - {series: 'sluice_groups{job="gone",instance="a"}', values: '1x5 stale'}
      - {series: 'up{job="copy",instance="a"}', values: '1x5 0x30 stale'}
      - {series: 'sluice_build_info{job="copy",instance="a"}', values: '1x5 stale'}
      - {series: 'sluice_groups_cut_short{job="lost",instance="a"}', values: '1x1520'}
    promql_expr_test:
      - expr: count by (job, alertname) (ALERTS{alertstate="firing",severity="critical"})
        eval_time: 10m
        exp_samples:
          - {labels: '{job="down",alertname="SluiceClusterDown"}', value: 1}
          - {labels: '{job="gone",alertname="SluiceClusterDown"}', value: 1}
          - {labels: '{job="lost",alertname="SluiceEntriesLost"}', value: 1}
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{job="down",alertname="SluiceClusterDown"}', value: 1}
          - {labels: '{job="down",alertname="SluiceNodeDown"}', value: 1}
      - expr: ALERTS
        eval_time: 25h10m
        exp_samples: []

  - interval: 1m
    input_series:
      - {series: 'sluice_etcd_size_bytes{job="etcd",instance="a"}', values: '50x20 99x20'}
      - {series: 'sluice_etcd_quota_bytes{job="etcd",instance="a"}', values: '100x41'}
      - {series: 'sluice_etcd_full{job="etcd",instance="a"}', values: '0x20 1x20'}
      - {series: 'sluice_etcd_ready{job="etcd",instance="a"}', values: '1x20 0x20'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 19m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="SluiceEtcdStoreFills"}', value: 1}
          - {labels: '{alertname="SluiceEtcdStoreFull"}', value: 1}
          - {labels: '{alertname="SluiceEtcdNotReady"}', value: 1}

  # Node b is cut off. A large lag is no alarm in a fast topic, nor is a short pause, nor a topic that was created anew.
  - interval: 1m
    input_series:
      - {series: 'sluice_kafka_coordinator{job="kafka",instance="a"}', values: '1x30'}
      - {series: 'sluice_kafka_coordinator{job="kafka",instance="b"}', values: '0x30'}
      - {series: 'sluice_kafka_topic_end_offsets{job="kafka",instance="a",topic="fast"}', values: '0+100000x30'}
      - {series: 'sluice_kafka_topic_end_offsets{job="kafka",instance="b",topic="fast"}', values: '100000x30'}
      - {series: 'sluice_kafka_topic_end_offsets{job="kafka",instance="a",topic="idle"}', values: '50x30'}
      - {series: 'sluice_kafka_topic_end_offsets{job="kafka",instance="a",topic="anew"}', values: '50x26 0x3'}
      - {series: 'sluice_kafka_consumer_lag{job="kafka",instance="a",group="well",topic="fast"}', values: '400000x30'}
      - {series: 'sluice_kafka_consumer_lag{job="kafka",instance="b",group="well",topic="fast"}', values: '50000x30'}
      - {series: 'sluice_kafka_consumer_lag{job="kafka",instance="a",group="well",topic="idle"}', values: '0x30'}
      - {series: 'sluice_kafka_consumer_lag{job="kafka",instance="a",group="well",topic="anew"}', values: '0x30'}
      - {series: 'sluice_kafka_consumer_lag{job="kafka",instance="a",group="pauses",topic="fast"}', values: '0x20 100000+100000x9'}
      - {series: 'sluice_kafka_consumer_lag{job="kafka",instance="a",group="slow",topic="fast"}', values: '0+50000x30'}
      - {series: 'sluice_kafka_consumer_lag{job="kafka",instance="a",group="stuck",topic="idle"}', values: '1x30'}
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceKafkaConsumerLags",group="slow"}', value: 1}
          - {labels: '{alertname="SluiceKafkaConsumerLags",group="stuck"}', value: 1}
      - expr: ALERTS{group="well"}
        eval_time: 30m
        exp_samples: []

  # Transactions. A node that is cut off never learns that one has ended.
  - interval: 1m
    input_series:
      - {series: 'sluice_kafka_coordinator{job="kafka",instance="a"}', values: '1x30'}
      - {series: 'sluice_kafka_coordinator{job="kafka",instance="cut"}', values: '0x30'}
      - {series: 'sluice_kafka_transaction_oldest_seconds{job="kafka",instance="a"}', values: '0+60x30'}
      - {series: 'sluice_kafka_transaction_oldest_seconds{job="kafka",instance="cut"}', values: '5000+60x30'}
      - {series: 'sluice_kafka_aborted_ranges_fill{job="kafka",instance="a"}', values: '0.5x15 0.9x15'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceKafkaTransactionIsOld",instance="a"}', value: 1}
          - {labels: '{alertname="SluiceKafkaAbortedRangesFill",instance="a"}', value: 1}

  # A failover, a follower that loads for some minutes, and a primary of 0.3.0 are no alarm.
  - interval: 1m
    input_series:
      - {series: 'sluice_listener_serves{job="well",listener="redis",instance="a"}', values: '1x5 0 1x24'}
      - {series: 'sluice_listener_condition{job="well",listener="redis",condition="no_primary",effect="not_serving"}', values: '_x6 1 stale'}
      - {series: 'sluice_listener_condition{job="well",listener="redis",condition="follower_not_ready",effect="degraded"}', values: '_x6 1x8 stale'}
      - {series: 'sluice_redis_primary{job="well",instance="a"}', values: '1x5 0x25'}
      - {series: 'sluice_redis_primary{job="well",instance="old"}', values: '0x6 1x24'}
      - {series: 'sluice_redis_settings_differ{job="well"}', values: '0x5 1x10 0x13'}
      # Each of the others has one alert.
      - {series: 'sluice_redis_settings_differ{job="settings"}', values: '1x30'}
      - {series: 'sluice_redis_repairs_total{job="repaired"}', values: '0x5 1x24'}
      - {series: 'sluice_redis_cannot_apply{job="cannot_apply"}', values: '1x30'}
      - {series: 'sluice_listener_condition{job="cannot_apply",listener="redis",condition="cannot_apply",effect="degraded"}', values: '1x30'}
      - {series: 'sluice_redis_differs{job="differs"}', values: '1x30'}
      - {series: 'sluice_listener_condition{job="differs",listener="redis",condition="differs",effect="degraded"}', values: '1x30'}
      - {series: 'sluice_redis_awaits_majority{job="awaits_majority"}', values: '1x30'}
      - {series: 'sluice_listener_condition{job="awaits_majority",listener="redis",condition="awaits_majority",effect="degraded"}', values: '1x30'}
      - {series: 'sluice_redis_holds_replies{job="holds_replies"}', values: '1x30'}
      - {series: 'sluice_listener_condition{job="holds_replies",listener="redis",condition="holds_replies",effect="outage"}', values: '1x30'}
      - {series: 'sluice_redis_snapshot_refused{job="snapshot_refused"}', values: '1x30'}
      - {series: 'sluice_listener_condition{job="snapshot_refused",listener="redis",condition="snapshot_refused",effect="degraded"}', values: '1x30'}
      - {series: 'sluice_redis_snapshot_unchecked{job="snapshot_unchecked"}', values: '1x30'}
      - {series: 'sluice_listener_condition{job="snapshot_unchecked",listener="redis",condition="snapshot_unchecked",effect="degraded"}', values: '1x30'}
      - {series: 'sluice_redis_not_compared{job="not_compared"}', values: '1x30'}
      - {series: 'sluice_listener_condition{job="not_compared",listener="redis",condition="not_compared",effect="degraded"}', values: '1x30'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{job="well",alertstate="firing"}[30m])
        eval_time: 30m
        exp_samples: []
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{job="settings",alertname="SluiceRedisSettingsDiffer"}', value: 1}
          - {labels: '{job="repaired",alertname="SluiceRedisRepaired"}', value: 1}
          - {labels: '{job="cannot_apply",alertname="SluiceRedisCannotApply"}', value: 1}
          - {labels: '{job="differs",alertname="SluiceRedisRepaired"}', value: 1}
          - {labels: '{job="awaits_majority",alertname="SluiceRedisAwaitsMajority"}', value: 1}
          - {labels: '{job="holds_replies",alertname="SluiceRedisHoldsReplies"}', value: 1}
          - {labels: '{job="snapshot_refused",alertname="SluiceRedisLogNotTrimmed"}', value: 1}
          - {labels: '{job="snapshot_unchecked",alertname="SluiceRedisLogNotTrimmed"}', value: 1}
          - {labels: '{job="not_compared",alertname="SluiceRedisNotCompared"}', value: 1}

  # Compacted logs.
  - interval: 1m
    input_series:
      - {series: 'sluice_snapshots_damaged{job="well"}', values: '0x20 1x9'}
      - {series: 'sluice_snapshots_damaged{job="sick"}', values: '1x30'}
      - {series: 'sluice_bases_missing{job="well"}', values: '0x20 1x9'}
      - {series: 'sluice_bases_missing{job="sick"}', values: '1x30'}
      - {series: 'sluice_compactions_failing{job="well"}', values: '0x20 1x9'}
      - {series: 'sluice_compactions_failing{job="sick"}', values: '1x30'}
      - {series: 'sluice_erase_overdue_seconds{job="well"}', values: '3600x30'}
      - {series: 'sluice_erase_overdue_seconds{job="sick"}', values: '86401x30'}
    promql_expr_test:
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{job="sick",alertname="SluiceSnapshotDamaged"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceBaseMissing"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceCompactionFails"}', value: 1}
          - {labels: '{job="sick",alertname="SluiceEraseOverdue"}', value: 1}
