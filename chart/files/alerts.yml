# Alert rules for Prometheus. docs/reference/metrics.md explains the metrics and what to do.
groups:
  - name: moldau
    rules:
      # Every other rule reads metrics of running nodes. A job with another name is recognized by its earlier metrics.
      - alert: MoldauNodeDown
        expr: up{job=~".*moldau.*"} == 0 or (up == 0 and on (job, instance) last_over_time(moldau_heap_used_bytes[1d]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not respond. Start it, or check its HTTP listener and the credentials of Prometheus."
      # Service discovery removes dead targets, and `up` with them.
      - alert: MoldauAllNodesDown
        expr: (group by (job, namespace) (last_over_time(moldau_heap_used_bytes[1d]) or up{job=~".*moldau.*"}) unless group by (job, namespace) (moldau_heap_used_bytes)) or on () absent(moldau_heap_used_bytes)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No cluster node responds.
      - alert: MoldauBrokersFenced
        expr: kafka_controller_kafkacontroller_fencedbrokercount > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} registered brokers are out of service. Start them, or remove them with moldau cluster drain --remove."
      - alert: MoldauNoController
        expr: sum by (job, namespace) (kafka_controller_kafkacontroller_activecontrollercount) != 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has {{ $value }} active controllers instead of 1.
      - alert: MoldauVotersMissing
        expr: max by (job, namespace) (moldau_quorum_missing_voters) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The quorum lacks {{ $value }} voters after a recovery or a disk replacement. Add them with moldau quorum add.
      - alert: MoldauMinIsrLowered
        expr: max by (job, namespace) (moldau_lowered_min_isr_topics) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A quorum recovery has lowered min.insync.replicas of {{ $value }} topics. Replace the lost nodes.
      - alert: MoldauPartitionsWithoutLeader
        expr: sum by (job, namespace) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader. Start the brokers that have their replicas."
      - alert: MoldauUncleanElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has elected leaders that may lack acknowledged records. Its log event unclean-election lists the partitions."
      - alert: MoldauRecordsSetAside
        expr: moldau_set_aside_directories > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has quarantined records that the elected leader lacks, and that may have been acknowledged. Export and remove them with moldau quarantine."
      - alert: MoldauDamagedRecords
        expr: moldau_damaged_ranges > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has corrupt records, and finds no intact copy. moldau doctor lists the offsets and how to recover or skip them."
      - alert: MoldauDamageFound
        expr: increase(moldau_damage_found_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found corrupt records. Check its disks and its memory; the log event log-damaged lists the files."
      - alert: MoldauScrubSlow
        expr: time() - (moldau_scrub_last_round_timestamp_seconds != 0) > 30 * 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not checked all its logs for 30 days. Raise moldau.log.scrub.bytes.per.second."
      - alert: MoldauWritesRefused
        expr: sum by (job, namespace) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have too few in-sync replicas for acks=all."
      - alert: MoldauUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have replicas out of sync."
      - alert: MoldauClockWrong
        expr: abs(moldau_clock_offset_seconds) > 2 or moldau_clock_doubt_seconds > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value }} seconds from those of other brokers. Synchronize the clocks with NTP."
      - alert: MoldauLogFailed
        expr: kafka_server_replicamanager_offlinereplicacount > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} logs on {{ $labels.instance }} have failed. Check its disk."
      - alert: MoldauDiskLow
        expr: moldau_disk_free_bytes < 2 * moldau_disk_reserve_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full. The broker rejects writes when free space falls below the reserve.
      - alert: MoldauStoreDown
        expr: moldau_store_disk_full_seconds and moldau_store_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use the object store. Its disks will be full in {{ $value | humanizeDuration }}. moldau doctor gives the cause."
      - alert: MoldauUploadsFail
        expr: moldau_upload_failing_partitions{topic=""} > 0 and moldau_store_up == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} cannot upload or delete their segments. moldau doctor gives the cause."
      - alert: MoldauDiskFillsWithoutUploads
        expr: moldau_store_disk_full_seconds < 6 * 3600 and (moldau_store_up == 0 or moldau_upload_failing_partitions{topic=""} > 0)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Uploads fail on {{ $labels.instance }}, and its disk will be full in {{ $value | humanizeDuration }}. Repair the object store, or enlarge the disk.
      - alert: MoldauBackupLate
        expr: moldau_backup_age_seconds > 3 * moldau_backup_interval_seconds and moldau_store_up == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has completed no backup for {{ $value | humanizeDuration }}. moldau doctor gives the cause."
      - alert: MoldauMirrorStopped
        expr: sum by (job, namespace, mirror) (moldau_mirror_partitions{state="stopped"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions of mirror {{ $labels.mirror }} have stopped. moldau mirror status shows the fix."
      - alert: MoldauMirrorBehind
        expr: max by (job, namespace, mirror) (moldau_mirror_lag_seconds) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind its source. moldau mirror status gives the cause.
      - alert: MoldauMirrorIncomplete
        expr: max by (job, namespace, mirror) (moldau_mirror_round_failing) > 0 or max by (job, namespace, mirror) (moldau_mirror_obstacles) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Topics or group offsets are not being copied from the source of mirror {{ $labels.mirror }}. moldau mirror status gives the cause.
      - alert: MoldauBusy
        expr: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent < 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The event loop of {{ $labels.instance }} is saturated (busy for more than 90 % of the time). moldau doctor names the busiest clients.
      - alert: MoldauConnectionsRefused
        expr: increase(moldau_connections_refused_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: The broker on {{ $labels.instance }} refuses clients at a connection limit. moldau doctor names the clients with the most connections.
      - alert: MoldauGroupBehind
        # A delayed job keeps a queue's oldest record old. Such a queue is behind only if over 10 minutes of work wait.
        expr: >-
          max by (job, namespace, consumergroup, topic) (moldau_group_lag_seconds) > 600
          unless on (job, namespace, consumergroup) moldau_group_alerts_disabled
          unless max by (job, namespace, consumergroup, topic) (moldau_share_stalled_seconds{reason="paused"})
          unless (
            sum by (job, namespace, consumergroup, topic) (moldau_share_records{state="delayed"}) > 0
            and sum by (job, namespace, consumergroup, topic) (moldau_share_records{state="waiting"})
              <= sum by (job, namespace, consumergroup, topic) (increase(moldau_share_events_total{event="accepted"}[10m]))
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.consumergroup }} reads records of {{ $labels.topic }} that are {{ $value | humanizeDuration }} old.
      - alert: MoldauGroupStuck
        expr: max by (job, namespace, consumergroup, trouble) (moldau_group_trouble{trouble!="deleted-unread"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.consumergroup }} is stuck ({{ $labels.trouble }}). `moldau group describe` shows the fix.
      - alert: MoldauGroupLostRecords
        expr: max by (job, namespace, consumergroup) (moldau_group_trouble{trouble="deleted-unread"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Records were deleted before group {{ $labels.consumergroup }} read them. `moldau group describe` shows how to read the remaining records.
      - alert: MoldauDeadLettersNotWritten
        expr: sum by (job, namespace, consumergroup, topic) (rate(moldau_share_dead_letter_failures_total[2m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Dead letters of group {{ $labels.consumergroup }} cannot be written. The broker's log gives the reason.
      - alert: MoldauDeadLettersWaiting
        expr: sum by (job, namespace, consumergroup, topic) (moldau_share_dead_letters) > 0 unless on (job, namespace, consumergroup) moldau_group_alerts_disabled
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Dead letters of group {{ $labels.consumergroup }} wait in {{ $labels.topic }}, or have expired there. Run `moldau group redrive` or `moldau group dismiss`, for each group that shares the topic.
      - alert: MoldauQueueRecordsFail
        expr: sum by (job, namespace, consumergroup, topic) (increase(moldau_share_events_total{event="exhausted"}[15m])) > 0 unless on (job, namespace, consumergroup) moldau_group_alerts_disabled
        labels: { severity: warning }
        annotations:
          summary: Records of {{ $labels.topic }} have reached the delivery limit in group {{ $labels.consumergroup }}.
      - alert: MoldauQueueDiscardsJobs
        expr: time() - (max by (job, namespace, consumergroup, topic) (max_over_time(moldau_share_last_discard_timestamp_seconds{consumergroup!~".*[.]redrive"}[1h])) > 0) < 3600 unless on (job, namespace, consumergroup) moldau_group_alerts_disabled
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.consumergroup }} has discarded a failed or deleted job of {{ $labels.topic }} in the last hour. Give it a dead-letter topic.
      - alert: MoldauQueueLostJobs
        expr: >-
          count by (job, namespace, consumergroup, topic) (
            moldau_share_start_offset{consumergroup!~".*[.]redrive"} < on (job, namespace, topic, partition) group_left
            max by (job, namespace, topic, partition) (kafka_topic_partition_oldest_offset)
          ) unless on (job, namespace, consumergroup) moldau_group_alerts_disabled
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Jobs of {{ $labels.topic }} were deleted before group {{ $labels.consumergroup }} finished them. `moldau doctor` counts them.
      - alert: MoldauQueueStalled
        expr: >-
          max by (job, namespace, consumergroup, topic, reason)
          (moldau_share_stalled_seconds{reason!~"paused|locks"} > 60 or moldau_share_stalled_seconds{reason="locks"} > 300)
          unless on (job, namespace, consumergroup) moldau_group_alerts_disabled
        labels: { severity: warning }
        annotations:
          summary: Jobs of {{ $labels.topic }} are not delivered to group {{ $labels.consumergroup }} ({{ $labels.reason }}). `moldau group describe` shows the fix.
      - alert: MoldauQueuePaused
        expr: max by (job, namespace, consumergroup) (moldau_share_stalled_seconds{reason="paused"}) > 3600 unless on (job, namespace, consumergroup) moldau_group_alerts_disabled
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.consumergroup }} has been paused for over an hour, and retention still applies to its jobs. Run `moldau group resume`.
      - alert: MoldauShareSessionsRefused
        expr: rate(moldau_share_sessions_refused_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Share consumers receive no records from {{ $labels.instance }}. Raise group.share.max.share.sessions.
      - alert: MoldauHangingTransaction
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A transaction on {{ $labels.instance }} blocks read_committed consumers. Run moldau transaction list.
      - alert: MoldauBrokerDegraded
        expr: max by (job, broker, cause) (moldau_degraded_broker) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Broker {{ $labels.broker }} is degraded ({{ $labels.cause }}), and the other brokers have taken over its partitions. Run moldau doctor.
      - alert: MoldauDiskHangs
        expr: moldau_oldest_pending_sync_seconds > 10
        labels: { severity: critical }
        annotations:
          summary: An fsync on {{ $labels.instance }} has been pending for {{ $value | humanizeDuration }}. Check its disk.
      - alert: MoldauSyncsSlow
        expr: moldau_disk_probe_seconds > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: An fsync in {{ $labels.directory }} on {{ $labels.instance }} takes {{ $value | humanizeDuration }}. Check the disk and its limits.
      - alert: MoldauLinkDown
        expr: moldau_link_unanswered_seconds > 30
        labels: { severity: warning }
        annotations:
          summary: The broker on {{ $labels.instance }} has not reached broker {{ $labels.peer }} for {{ $value | humanizeDuration }}. Check the network between them.
      - alert: MoldauCertificateExpires
        expr: moldau_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: The certificate {{ $labels.subject }} of listener {{ $labels.listener }} on {{ $labels.instance }} has {{ $value | humanizeDuration }} left. Replace it.
      # Certificate and key may arrive in two files, so a rejection of a few seconds is normal.
      - alert: MoldauSecurityChangeRefused
        expr: moldau_security_change_refused == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Listener {{ $labels.listener }} on {{ $labels.instance }} rejects its new certificates or settings, and the next start would use them. The log event security-change-refused gives the reason.
      - alert: MoldauLoginsFail
        expr: rate(kafka_server_socket_server_metrics_failed_authentication_total[5m]) > 1 or rate(moldau_http_logins_total{result="failed"}[5m]) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: More than one authentication per second fails on {{ $labels.instance }}. Its log lists the addresses.
