groups:
  - name: kvorum-alerts
    rules:
      - alert: KvorumClusterDown
        expr: max by (env) (up{job="kafka-broker"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.env }} responds. Run kvorum status."
      # The first line names the cluster for a day. The second takes over if no cluster is left.
      - alert: KvorumClusterVanished
        expr: >-
          (group by (env) (last_over_time(up{job="kafka-broker"}[1d])) unless on (env) up{job="kafka-broker"})
          or on () absent(up{job="kafka-broker"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no target of {{ or $labels.env `any cluster` }}. Check the pods and the service discovery."
      # Targets are counted, because a node may return under another address. The first part lasts while a registered broker has
      # no target. The second covers dedicated controllers, which need none, for a day. A node that was removed is not missed.
      - alert: KvorumNodeVanished
        expr: >-
          max by (env) (kvorum_registered_brokers) - count by (env) (up{job="kafka-broker"}) > 0
          or (max_over_time(count by (env) (up{job="kafka-broker"})[1d:5m]) - count by (env) (up{job="kafka-broker"}) > 0
          unless count by (env) (up{job="kafka-broker"})
          >= max by (env) (kafka_controller_kafkacontroller_activebrokercount + kafka_controller_kafkacontroller_fencedbrokercount > 0))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.env }} lacks {{ $value }} targets. Run kvorum status, and give Prometheus every node."
      - alert: KvorumNodeDown
        expr: up{job="kafka-broker"} == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond. Run kvorum status."
      - alert: KvorumNoController
        expr: sum by (env) (kafka_controller_kafkacontroller_activecontrollercount) == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "No controller is active, so leaders cannot move. Start a majority of the voters."
      - alert: KvorumMajorityLost
        expr: max by (env) (kafka_server_raft_metrics_current_leader) == -1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No node has seen a controller for 5 minutes. Start the missing voters. If their disks are lost, run kvorum quorum recover."
      - alert: KvorumClusterWeak
        expr: max by (env) (kvorum_missing_voters + kvorum_offsets_unreplicated) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "One failure would stop the quorum or consumer groups of {{ $labels.env }}, although it has enough nodes. kvorum status names the remedy."
      - alert: KvorumOfflinePartitions
        expr: sum by (env) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader. kvorum health names the nodes to start."
      - alert: KvorumUnderMinIsr
        expr: sum by (env) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions refuse writes with acks=all. Run kvorum health."
      - alert: KvorumUnderReplicated
        expr: sum by (env) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions lack a replica. Run kvorum topic describe --under-replicated."
      - alert: KvorumFrequentFailovers
        expr: sum by (env) (increase(kvorum_failover_duration_seconds_count[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "Nodes keep failing. The console's timeline shows which."
      - alert: KvorumLogDirOffline
        expr: kvorum_log_dir_offline == 1 and kvorum_log_dir_replicas > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is offline, so its replicas are out of sync. kvorum status names the cause."
      - alert: KvorumDiskFull
        expr: kvorum_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full. kvorum status names the cause and the remedy."
      - alert: KvorumDiskAlmostFull
        expr: kvorum_volume_free_bytes / kvorum_volume_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left. kvorum topic ls shows the size of each topic."
      - alert: KvorumDiskLeftBehind
        expr: kvorum_disk_slow == 1
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is far slower than the others, so its replicas have left the ISRs. kvorum status names it."
      - alert: KvorumClockWrong
        expr: abs(kvorum_clock_error_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the majority's by {{ $value | humanizeDuration }}. Correct it."
      - alert: KvorumRetentionWaits
        expr: kvorum_expiry_delay_seconds > 3600 or kvorum_awaits_agreement == 1 or kvorum_held_defaults > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps expired data, because it cannot confirm the time, or because the cluster's defaults override its file. kvorum status names the remedy."
      - alert: KvorumSlowDisk
        expr: histogram_quantile(0.99, rate(kvorum_sync_duration_seconds_bucket[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Syncs on {{ $labels.instance }} take {{ $value | humanizeDuration }}. Check what else uses the disk."
      - alert: KvorumCorruptRecords
        expr: kvorum_corrupt_ranges + kvorum_corrupt_logs > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot repair corrupt records. kvorum health names the file, the offsets and the remedy."
      - alert: KvorumRecordsRepaired
        expr: increase(kvorum_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has repaired corrupt records. Nothing is lost, but check its disk."
      - alert: KvorumScrubStalled
        expr: kvorum_scrub_progress_percent < 100 and increase(kvorum_scrub_bytes_total[1h]) == 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "The scrub on {{ $labels.instance }} makes no progress, so corruption may go unnoticed. Check its disk."
      - alert: KvorumUncleanElection
        expr: increase(kvorum_unclean_elections_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "An unclean election may have lost records. kvorum stray ls shows what replicas have truncated."
      - alert: KvorumNodeNotRejoined
        expr: kvorum_unrejoined_nodes > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node from before the quorum's recovery tries to connect. Stop it and run kvorum quorum rejoin there."
      - alert: KvorumHangingTransaction
        expr: kvorum_hanging_transactions > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A hanging transaction blocks read_committed consumers. Run kvorum txn find-hanging."
      - alert: KvorumLateTransaction
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} is open past its timeout. Run kvorum status."
      - alert: KvorumStrayLogs
        expr: kvorum_stray_logs > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} keeps {{ $value }} stray logs. Run kvorum stray ls, then restore or remove them."
      - alert: KvorumNodeCordoned
        expr: kvorum_cordoned == 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has been cordoned for a day. Remove it, or run kvorum node drain ID --cancel."
      - alert: KvorumNodeProblem
        expr: kvorum_node_problems > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports a problem. kvorum health names it and the remedy."
      - alert: KvorumBackgroundWorkFails
        expr: kvorum_background_work_failing > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.work }} keeps failing on {{ $labels.instance }}. kvorum status names the partition and the error."
      - alert: KvorumMirrorHalted
        expr: sum by (env, mirror) (kvorum_mirror_halted_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Mirror {{ $labels.mirror }} has halted {{ $value }} partitions. kvorum mirror status names the reason and the remedy."
      - alert: KvorumMirrorRetrying
        expr: sum by (env, mirror) (kvorum_mirror_retrying_partitions) > 0 or max by (env, mirror) (kvorum_mirror_poll_age_seconds) > 120
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Mirror {{ $labels.mirror }} cannot copy from its source. kvorum mirror status names the error."
      - alert: KvorumMirrorBehind
        expr: max by (env, mirror) (kvorum_mirror_lag_seconds) > 300
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind its source. Unless this is the first copy, check its throttle and whether it is paused."
      - alert: KvorumMirrorSkipping
        expr: max by (env, mirror) (kvorum_mirror_skipped_groups) > 0 or max by (env, mirror) (kvorum_mirror_skipped_topics) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} skips groups or topics, which a failover would lack. kvorum mirror status names them."
      - alert: KvorumMirrorOffsetsWaiting
        expr: max by (env, mirror) (kvorum_mirror_offsets_wait_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The group offsets of mirror {{ $labels.mirror }} have waited {{ $value | humanizeDuration }} for their records. kvorum mirror status names the partition."
      - alert: KvorumMirrorNotMonitored
        expr: max by (env, mirror) (kvorum_mirror_hidden_topics) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The metrics of mirror {{ $labels.mirror }} leave out {{ $value }} topics. Give Prometheus's user Describe on them."
      - alert: KvorumBucketDown
        expr: kvorum_bucket_up == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the bucket, so tiered records are unreadable and fill its disk. kvorum status names the error."
      - alert: KvorumUploadsBehind
        expr: kvorum_tier_upload_lag_seconds > 300
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Uploads of {{ $labels.instance }} are {{ $value | humanizeDuration }} late, and the records stay on its disk. Run kvorum status."
      - alert: KvorumCorruptDownloads
        expr: increase(kvorum_bucket_corrupt_downloads_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has read corrupt data from the bucket. Run kvorum status and kvorum backup verify --latest."
      - alert: KvorumTieredRecordsLost
        expr: max by (env) (kvorum_tier_lost_objects) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Tiered records are missing or corrupt in the bucket, and no broker can upload them again. kvorum status names the offsets."
      - alert: KvorumBucketDamaged
        expr: max by (env) (kvorum_bucket_damaged_objects) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} objects that backups or tiered topics need are missing or corrupt. Run kvorum status."
      - alert: KvorumBackupFailed
        expr: max by (env) (kvorum_backup_failed) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The latest backup has failed or is incomplete. kvorum backup ls names the reason."
      - alert: KvorumBackupOverdue
        expr: max by (env) (kvorum_backup_age_seconds > 2 * (kvorum_backup_interval_seconds > 0) + 3600)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The last complete backup is {{ $value | humanizeDuration }} old, although backups are scheduled. Run kvorum backup status."
      # A group with its own threshold may fall behind for that long.
      - alert: KvorumConsumerFallingBehind
        expr: >-
          (kafka_consumergroup_lag_sum - kvorum_consumergroup_waiting_records or kafka_consumergroup_lag_sum) > 10000
          and deriv((kafka_consumergroup_lag_sum - kvorum_consumergroup_waiting_records or kafka_consumergroup_lag_sum)[10m:1m]) > 0
          unless on (env, consumergroup, topic) kvorum_consumergroup_lag_seconds
          < on (env, consumergroup) group_left max by (env, consumergroup) (kvorum_consumergroup_stuck_after_seconds)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The lag of group {{ $labels.consumergroup }} on {{ $labels.topic }} keeps growing."
      # The partition and the offset are no labels, or the alert would end whenever retention deletes the record. The range
      # bridges a move of the coordinator.
      - alert: KvorumConsumerStuck
        expr: max by (env, consumergroup, topic) (max_over_time(kvorum_consumergroup_stuck_seconds[1m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Group {{ $labels.consumergroup }} has been stuck
            {{ with printf "kvorum_consumergroup_stuck_seconds{env=%q,consumergroup=%q,topic=%q}" $labels.env $labels.consumergroup $labels.topic | query -}}
            at offset {{ first . | label "offset" }} of {{ $labels.topic }}-{{ first . | label "partition" }}
            {{- else }}in {{ $labels.topic }}{{ end }} for {{ $value | humanizeDuration }}. Run kvorum group ls.
      - alert: KvorumThreadSaturated
        expr: avg_over_time(kvorum_thread_busiest_ratio{pool=~"state|network|io|append"}[5m]) > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A thread of the {{ $labels.pool }} pool on {{ $labels.instance }} uses over 80 % of a core."
      - alert: KvorumLagUnknown
        expr: kvorum_consumergroup_scrape_complete == 0 or kvorum_consumergroup_unknown_ages > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot report the lag of some groups. Run kvorum health, check the ACLs of the scraping user, and look for many finished groups in kvorum group ls."
      - alert: KvorumCertificateExpiring
        expr: min by (env, node_id, listener) (kvorum_certificate_expiry_timestamp_seconds) - time() < 21 * 86400 >= 3 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate chain of listener {{ $labels.listener }} on node {{ $labels.node_id }} expires in {{ $value | humanizeDuration }}. Renew it."
      - alert: KvorumCertificateExpiryImminent
        expr: min by (env, node_id, listener) (kvorum_certificate_expiry_timestamp_seconds) - time() < 3 * 86400
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The certificate chain of listener {{ $labels.listener }} on node {{ $labels.node_id }} expires within 3 days, or has expired. Renew it now."
      # The series without a reason comes from /metrics/certificates, which still works when /metrics cannot be verified.
      - alert: KvorumCertificateRefused
        expr: >-
          max by (env, node_id, reason) (kvorum_certificate_refused{reason!=""}) > 0
          or on (env, node_id) max by (env, node_id) (kvorum_certificate_refused) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node_id }} of {{ $labels.env }}: {{ or $labels.reason `it refuses its new certificates. Run kvorum status.` }}"
      - alert: KvorumLoginsFailing
        expr: sum by (env) (increase(kvorum_failed_logins_total[10m])) > 20
        labels: {severity: warning}
        annotations:
          summary: "Logins to {{ $labels.env }} fail. The log event login_failed names the users and addresses."
      - alert: KvorumHandshakesFailing
        expr: sum by (env) (increase(kvorum_failed_handshakes_total[10m])) > 20
        labels: {severity: warning}
        annotations:
          summary: "TLS handshakes with {{ $labels.env }} fail. The log event tls_handshake_failed names the addresses and causes."
      - alert: KvorumAccessDenied
        expr: sum by (env) (increase(kvorum_denials_total[10m])) > 20
        labels: {severity: warning}
        annotations:
          summary: "The ACLs of {{ $labels.env }} deny requests. The log event access_denied names the principals and resources."
      - alert: KvorumRequestsFailing
        expr: >-
          sum by (env, request) (rate(kafka_network_requestmetrics_errorspersec{request=~"Produce|Fetch|ShareFetch|ShareAcknowledge|OffsetCommit|TxnOffsetCommit|EndTxn"}[5m]))
          / sum by (env, request) (rate(kafka_network_requestmetrics_requestspersec[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.request }} requests to {{ $labels.env }} fail. The dashboard shows the errors."
      - alert: KvorumRequestsRejected
        expr: sum by (env) (increase(kvorum_requests_rejected_total[5m])) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.env }} keeps closing connections instead of responding. The log event request_rejected says why."
  # Kafka reports request times as quantiles in ms. These rules derive them from the histograms.
  - name: kafka-names
    rules:
      - record: kafka_network_requestmetrics_totaltimems
        expr: 1000 * histogram_quantile(0.50, rate(kvorum_request_duration_seconds_bucket[1m]))
        labels: {quantile: "0.50"}
      - record: kafka_network_requestmetrics_totaltimems
        expr: 1000 * histogram_quantile(0.95, rate(kvorum_request_duration_seconds_bucket[1m]))
        labels: {quantile: "0.95"}
      - record: kafka_network_requestmetrics_totaltimems
        expr: 1000 * histogram_quantile(0.99, rate(kvorum_request_duration_seconds_bucket[1m]))
        labels: {quantile: "0.99"}
