# Alert rules for Prometheus. They expect one job for each cluster.
groups:
  - name: sluice
    rules:
      # No node of the job has an open log: all are down, hang or start, or their targets are gone. An outage that is
      # older than a day keeps this alert and the next one alive through ALERTS, as long as Prometheus has the targets.
      - alert: SluiceClusterDown
        expr: >
          (count by (job) (last_over_time(sluice_groups[1d]))
           or count by (job) (ALERTS{alertname="SluiceClusterDown"} and on (job) up))
          unless count by (job) (sluice_groups)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} serves. Start the nodes, and run sluice health."

      - alert: SluiceNodeDown
        expr: up == 0 and on (job, instance) (last_over_time(sluice_build_info[1d]) or ALERTS{alertname="SluiceNodeDown"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer. Start it, or replace the node."

      - alert: SluiceNotReady
        expr: sluice_ready == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready. Its /readyz says why."

      - alert: SluiceNoLeader
        expr: sluice_groups_leaderless > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader of {{ $value }} groups. Run sluice health."

      - alert: SluiceGroupsLackCopies
        expr: min by (job) (sluice_groups_lacking_copies and sluice_groups_unreported == 0) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} placed groups have too few copies. If a node is down, start it or remove it."

      - alert: SluiceGroupsInOneZone
        expr: max by (job) (sluice_groups_in_one_zone) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} placed groups would not outlast the loss of one zone. sluice health names them."

      - alert: SluiceToleranceLow
        expr: max by (job, service) (sluice_tolerance_low) == 1
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "The service {{ $labels.service }} tolerates fewer failures than its replicas and zones suggest. sluice health says what to do."

      - alert: SluiceSoleVoter
        expr: max by (job) (sluice_sole_voter) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "One node of {{ $labels.job }} alone acknowledges entries. Give the cluster 3 voters with sluice member promote."

      - alert: SluiceMoveStuck
        expr: max by (job) (sluice_moves_stuck) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} moves cannot go on. sluice group list --moves says why."

      - alert: SluiceDrainStuck
        expr: >
          sluice_placed_copies > 0 and sluice_drained == 1 and on (job) sum by (job) (sluice_moves_in) == 0
          and delta(sluice_placed_copies[10m]) >= 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is drained, and still has {{ $value }} groups. sluice group list --moves says why."

      - alert: SluiceMembershipPaused
        expr: max by (job) (sluice_membership_paused) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Too many nodes of {{ $labels.job }} are absent, so none is replaced. Start them, or run sluice member remove."

      - alert: SluicePeerMissing
        expr: sluice_peer_missing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no connection to node {{ $labels.peer }}."

      - alert: SluicePeerRefused
        expr: sluice_peers_refused == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} and another node refuse each other. Run sluice health."

      - alert: SluiceLeadersChangeOften
        expr: sum by (job) (increase(sluice_leader_changes_total[15m])) / max by (job) (sluice_groups) > 8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Leaders change often. Look for a slow disk or network, or raise --election-timeout-ms."

      - alert: SluiceFollowerLags
        expr: max by (job, peer) (sluice_peer_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} is {{ $value | humanizeDuration }} behind."

      - alert: SluiceDiskFull
        expr: sluice_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} takes no entries. Trim logs, or free some space."

      - alert: SluiceThrottles
        expr: sluice_groups_throttled > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} slows appends down, to leave room for compaction or snapshots. Enlarge the disks, or delete data."

      - alert: SluiceDiskFills
        expr: sluice_disk_free_bytes / sluice_disk_size_bytes < 0.15 or predict_linear(sluice_disk_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is 85 % full, or will be full within four hours."

      - alert: SluiceDiskHangs
        expr: sluice_disk_hung == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} completes no operation."

      - alert: SluiceDiskSlow
        expr: >
          rate(sluice_disk_flush_seconds_total[5m]) / rate(sluice_disk_flushes_total[5m]) > 0.1
          or sluice_disk_write_seconds > 30 or (sluice_disk_write_seconds and sluice_disk_slow == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A flush on {{ $labels.instance }} takes {{ $value | humanizeDuration }}."

      - alert: SluiceIndexUnwritable
        expr: sluice_index_unwritable == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write the summaries of its segments. Its log says why."

      - alert: SluiceReplicaStopped
        expr: sluice_replicas_stopped > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A state machine on {{ $labels.instance }} has stopped. sluice health names its group and the cause."

      - alert: SluiceReplicasDiffer
        expr: sluice_replicas_differ > 0
        labels: {severity: critical}
        annotations:
          summary: "A state machine on {{ $labels.instance }} differs from that of another node. sluice health names its group."

      - alert: SluiceSnapshotDamaged
        expr: sluice_snapshots_damaged > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A snapshot or base on {{ $labels.instance }} is damaged, and no other node has it. Run sluice health."

      - alert: SluiceBaseMissing
        expr: sluice_bases_missing > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks the base of {{ $value }} compacted logs. Start the nodes that are down."

      - alert: SluiceCompactionFails
        expr: sluice_compactions_failing > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot compact {{ $value }} logs, so they grow. Run sluice health."

      - alert: SluiceEraseOverdue
        expr: sluice_erase_overdue_seconds > 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} should have erased deleted records {{ $value | humanizeDuration }} ago."

      - alert: SluiceCommitsSlow
        expr: histogram_quantile(0.99, rate(sluice_stage_duration_seconds_bucket{stage="commit"}[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 of commits on {{ $labels.instance }} is {{ $value | humanizeDuration }}."

      - alert: SluiceRefuses
        expr: rate(sluice_refusals_total{code=~"overloaded|no_space"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing requests as {{ $labels.code }}."

      - alert: SluiceConnectionsRunOut
        expr: sluice_client_connections / sluice_connections_limit > 0.9 or sluice_connections_full == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has few free connections. Raise --connections-max."

      - alert: SluiceDescriptorsMissing
        expr: sluice_descriptors_missing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot open files or accept connections. Raise its limit of open files."

      - alert: SluiceGroupsMissing
        expr: sluice_groups_missing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no room for all groups. Give it more memory, or a larger --groups-max."

      - alert: SluiceClockWrong
        expr: sluice_clock_error_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong by {{ $value | humanizeDuration }}."

      - alert: SluiceCertificateExpires
        expr: sluice_certificate_expires_soon == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires soon. Run sluice tls renew --keep-authority."

      - alert: SluiceCertificateExpired
        expr: sluice_certificate_expired == 1
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.instance }} has expired. Run sluice tls renew --keep-authority."

      - alert: SluiceAccessProblem
        expr: sluice_access_problem == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot load its new certificates, or write its audit log. Run sluice health."

      - alert: SluiceDiskRots
        expr: increase(sluice_repaired_batches_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged entries. Check its disk."

      - alert: SluiceDamageLasts
        expr: sluice_damaged_batches > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has damaged entries that are not repaired. Run sluice health."

      - alert: SluiceEntriesUnrepairable
        expr: sluice_unrepairable_batches > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged entries that no other node has. Run sluice health."

      - alert: SluiceAbstains
        expr: sluice_groups_abstaining > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lost the end of its log, and does not vote. Its log says why."

      - alert: SluiceRolledBack
        expr: sluice_rolled_back == 1 or (sluice_rollbacks_total > 0 unless sluice_rollbacks_total offset 1h > 0)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has started from an old copy of its data directory. Find out why."

      - alert: SluiceTookPartRolledBack
        expr: sluice_took_part_rolled_back == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} took part as an old copy, so acknowledged entries may be lost."

      - alert: SluiceSecondCluster
        expr: sluice_second_cluster == 1
        labels: {severity: critical}
        annotations:
          summary: "Another cluster with this name counts {{ $labels.instance }} as its member. Stop one of the two."

      - alert: SluiceUnproven
        expr: sluice_groups_unproven > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lost power, and its vote does not count yet. Start the other voters."

      # The metric stays until the node restarts, so the alert ends after an hour.
      - alert: SluiceEntriesLost
        expr: sluice_groups_cut_short > 0 unless sluice_groups_cut_short == sluice_groups_cut_short offset 1h
        labels: {severity: critical}
        annotations:
          summary: "A majority lost power: {{ $value }} groups led by {{ $labels.instance }} may lack acknowledged entries."

      - alert: SluiceLogsDiffer
        expr: sluice_logs_differ == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has other committed entries than another node. Run sluice health."

      # Two periods and a margin. Change it with --scrub-period.
      - alert: SluiceScrubOverdue
        expr: sluice_scrub_age_seconds > 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not verified its whole log for {{ $value | humanizeDuration }}."

      - alert: SluiceBackupOld
        expr: sluice_backup_age_seconds > 2 * sluice_backup_interval_seconds + 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The backup at {{ $labels.instance }} is {{ $value | humanizeDuration }} old. Read the log of sluice backup."

      - alert: SluiceBackupFails
        expr: sluice_backup_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The runs of the backup at {{ $labels.instance }} fail. Read the log of sluice backup."

      - alert: SluiceBackupTorn
        expr: sluice_backup_torn == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The last run of the backup at {{ $labels.instance }} is not consistent. Read the log of sluice backup."

      - alert: SluiceBackupGap
        expr: sluice_backup_gap_age_seconds < 3600
        labels: {severity: warning}
        annotations:
          summary: "Entries were trimmed before the backup at {{ $labels.instance }} had them. Run sluice backup --list."

      - alert: SluiceArchiveBehind
        expr: sluice_archive_behind == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.job }} does not advance, so {{ $labels.instance }} frees no disk space. Run sluice health."

      - alert: SluiceArchiveFillsDisk
        expr: sluice_archive_disk_left_seconds < 6 * 3600
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The archive does not advance, and the disk of {{ $labels.instance }} lasts {{ $value | humanizeDuration }}. Run sluice health."

      - alert: SluiceArchiveGap
        expr: increase(sluice_archive_gaps_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Entries left the disks before the archive of {{ $labels.job }} had them. Run sluice backup --list on it."

      # Each node reports all consumers.
      - alert: SluiceConsumerLags
        expr: max without (instance) (sluice_consumer_lag_seconds) > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The consumer {{ $labels.consumer }} is {{ $value | humanizeDuration }} behind. Run sluice consumer describe."

      - alert: SluiceConsumerFails
        expr: max without (instance) (sluice_consumer_logs_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The entry at an offset of {{ $labels.consumer }} is trimmed or lost. Run sluice consumer describe."

      - alert: SluiceConsumersUnreadable
        expr: min without (instance) (sluice_consumers_unreadable) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The lag of consumers is not known. Run sluice consumer list."

      - alert: SluiceCopyLags
        expr: sluice_copy_lag_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The copy at {{ $labels.instance }} is {{ $value | humanizeDuration }} behind."

      # The lag exceeds what the topic got in five minutes. Only the coordinator counts: a node that is cut off has old figures.
      - alert: SluiceKafkaConsumerLags
        expr: >
          max without (instance) (
            (sluice_kafka_consumer_lag > 0)
            > ignoring (group) group_left () (sluice_kafka_topic_end_offsets - sluice_kafka_topic_end_offsets offset 5m)
            and on (job, instance) sluice_kafka_coordinator == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The consumer group {{ $labels.group }} is over five minutes behind in {{ $labels.topic }}. Run sluice topic describe."
      # A node that is cut off keeps an old state, so only the coordinator counts.
      - alert: SluiceKafkaTransactionIsOld
        expr: sluice_kafka_transaction_oldest_seconds > 900 and on (job, instance) sluice_kafka_coordinator == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A transaction has been open for {{ $value | humanizeDuration }}. Consumers with read_committed wait for it."
      - alert: SluiceKafkaAbortedRangesFill
        expr: sluice_kafka_aborted_ranges_fill > 0.8 and on (job, instance) sluice_kafka_coordinator == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Aborted transactions use {{ $value | humanizePercentage }} of their limit, at which new ones are refused. Shorten the retention of their topics."

      - alert: SluiceEtcdStoreFills
        expr: max without (instance) (sluice_etcd_size_bytes / (sluice_etcd_quota_bytes > 0)) > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The store of etcd's API uses {{ $value | humanizePercentage }} of its quota. Compact it, or raise the quota."

      - alert: SluiceEtcdStoreFull
        expr: max without (instance) (sluice_etcd_full) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The store of etcd's API is full and refuses writes. Delete keys and compact it, or raise the quota."

      - alert: SluiceEtcdNotReady
        expr: sluice_etcd_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not serve etcd's clients. Unless an import is running, read its log."

      # A full store and held replies have their own alerts.
      - alert: SluiceListenerOutage
        expr: >
          (max by (job, listener) (sluice_listener_serves) == 0
           or max by (job, listener) (sluice_listener_condition{effect="outage"}))
          unless on (job, listener) sluice_listener_condition{listener="etcd",condition="full"}
          unless on (job, listener) sluice_listener_condition{listener="redis",condition="holds_replies"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.listener }} clients of {{ $labels.job }} are not served. Run sluice health."

      - alert: SluiceListenerNotServing
        expr: sluice_listener_condition{effect="not_serving"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not serve {{ $labels.listener }} clients ({{ $labels.condition }}). Run sluice health."

      # The conditions of Redis' data, and an archive that is behind, have their own alerts.
      - alert: SluiceListenerDegraded
        expr: >
          sluice_listener_condition{effect="degraded"} == 1
          unless sluice_listener_condition{listener="archive",condition="behind"}
          unless sluice_listener_condition{listener="redis",condition=~"cannot_apply|differs|awaits_majority|snapshot_refused|snapshot_unchecked|not_compared"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.listener }} listener of {{ $labels.instance }} reports {{ $labels.condition }}. Run sluice health."

      # Followers count as serving while they know whom to forward to.
      - alert: SluiceRedisNoPrimary
        expr: max by (job) (sluice_redis_primary) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No Redis of {{ $labels.job }} is the primary. Run sluice health."

      # A rolling change of the settings ends sooner.
      - alert: SluiceRedisSettingsDiffer
        expr: sluice_redis_settings_differ == 1
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has other users, databases or modules than the primary. Give all nodes the same redis.conf."

      # A repair takes about as long as a snapshot and its load.
      - alert: SluiceRedisHoldsReplies
        expr: sluice_redis_holds_replies == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No majority can apply Redis' log, so {{ $labels.instance }} holds all replies. Do not stop it."

      - alert: SluiceRedisAwaitsMajority
        expr: sluice_redis_awaits_majority == 1
        labels: {severity: critical}
        annotations:
          summary: "No majority has the data of the primary at {{ $labels.instance }} yet. Do not stop it."

      - alert: SluiceRedisCannotApply
        expr: sluice_redis_cannot_apply == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The Redis of {{ $labels.instance }} fails on the log. If no node serves, run sluice redis recover."

      # A repair can end between two scrapes, and its cause remains.
      - alert: SluiceRedisRepaired
        expr: sluice_redis_differs == 1 or increase(sluice_redis_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The Redis of {{ $labels.instance }} failed, or had other data than the primary. Read its log."

      # The node shows this for an hour.
      - alert: SluiceRedisDataChanged
        expr: sluice_redis_data_changed == 1
        labels: {severity: critical}
        annotations:
          summary: "No node had the data of the last primary, so {{ $labels.instance }} serves other data. Acknowledged writes may be lost."

      - alert: SluiceRedisLogNotTrimmed
        expr: sluice_redis_snapshot_refused == 1 or sluice_redis_snapshot_unchecked == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no new snapshot that Redis has loaded, so its disk fills. Read its log."

      - alert: SluiceRedisNotCompared
        expr: sluice_redis_not_compared == 1
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot compare its Redis with the other nodes. Read its log."
