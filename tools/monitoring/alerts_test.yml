# For `promtool test rules`. Each alert fires for the instance "bad", not before it should, and never for "good".
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="bad"}', values: 1 0x40}
      - {series: 'up{job="quorate",instance="good"}', values: 1 0 1x40}
    alert_rule_test:
      - {alertname: QuorateNodeDown, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateNodeDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: critical}
            exp_annotations:
              summary: bad does not answer scrapes
              description: Look for node.failed or node.stopped in its log.
  - interval: 1m
    input_series:
      - {series: 'quorate_namespace_quorum_reachable{job="quorate",instance="bad",namespace="carts"}', values: 1 0x40}
      - {series: 'quorate_namespace_quorum_reachable{job="quorate",instance="good",namespace="carts"}', values: 1 0 1x40}
    alert_rule_test:
      - {alertname: QuorateNoQuorum, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateNoQuorum
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: critical}
            exp_annotations:
              summary: bad reaches no majority in 1 namespaces
              description: Run quorate health, and check the other members and the network.
  - interval: 1m
    input_series:
      - {series: 'quorate_namespace_has_leader{job="quorate",instance="bad",namespace="carts"}', values: 1 0x40}
      - {series: 'quorate_namespace_has_leader{job="quorate",instance="good",namespace="carts"}', values: 1 0 1x40}
    alert_rule_test:
      - {alertname: QuorateNoLeader, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateNoLeader
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: critical}
            exp_annotations:
              summary: bad knows no leader of 1 namespaces
              description: Run quorate health, and check the disks of the members.
  - interval: 1m
    input_series:
      - {series: 'quorate_namespace_write_unavailable_seconds_total{job="quorate",instance="bad",namespace="carts"}', values: 0x5 14x40}
      - {series: 'quorate_namespace_write_unavailable_seconds_total{job="quorate",instance="good",namespace="carts"}', values: 0x5 1x40}
    alert_rule_test:
      - {alertname: QuorateWritesUnavailable, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateWritesUnavailable
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: critical}
            exp_annotations:
              summary: Writes through bad were unavailable for more than 10 s in 5 minutes
              description: The status page of the node shows the namespaces and the cause.
  - interval: 1m
    input_series:
      - {series: 'quorate_ready{job="quorate",instance="bad"}', values: 0x40}
      - {series: 'quorate_ready{job="quorate",instance="good"}', values: 0x5 1x40}
    alert_rule_test:
      - {alertname: QuorateNodeNotReady, eval_time: 9m, exp_alerts: []}
      - alertname: QuorateNodeNotReady
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: bad is not ready
              description: Do not stop another member. Check quorate health and the snapshot transfers.
  - interval: 1m
    input_series:
      - {series: 'quorate_peer_up{job="quorate",instance="bad",peer="3"}', values: 0x40}
      - {series: 'quorate_peer_up{job="quorate",instance="good",peer="3"}', values: 0 1x40}
    alert_rule_test:
      - {alertname: QuoratePeerDown, eval_time: 1m, exp_alerts: []}
      - alertname: QuoratePeerDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, peer: "3", severity: warning}
            exp_annotations:
              summary: bad is not connected to node 3
              description: Check that member and the network.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="disk_low"}', values: 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="clock_skew"}', values: 1x40}
    alert_rule_test:
      - {alertname: QuorateDiskAlarm, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateDiskAlarm
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: disk_low, severity: critical}
            exp_annotations:
              summary: bad has the alarm disk_low
              description: The node accepts no writes. Free space, or check the disk.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="clock_skew"}', values: 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="clock_unverified"}', values: 1 0x40}
    alert_rule_test:
      - {alertname: QuorateAlarm, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateAlarm
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: clock_skew, severity: warning}
            exp_annotations:
              summary: bad has the alarm clock_skew
              description: See alarms.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_namespace_divergent_members{job="quorate",instance="bad",namespace="carts"}', values: 0 1x40}
      - {series: 'quorate_namespace_divergent_members{job="quorate",instance="good",namespace="carts"}', values: 0x40}
    alert_rule_test:
      - {alertname: QuorateReplicaDiverged, eval_time: 0m, exp_alerts: []}
      - alertname: QuorateReplicaDiverged
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, namespace: carts, severity: critical}
            exp_annotations:
              summary: Replicas of carts have diverged
              description: See Replica divergence in repair.md, and check the hardware.
  - interval: 1m
    input_series:
      - {series: 'quorate_disk_free_bytes{job="quorate",instance="bad"}', values: 140x40}
      - {series: 'quorate_disk_free_bytes{job="quorate",instance="good"}', values: 160x40}
      - {series: 'quorate_disk_reserve_bytes{job="quorate",instance="bad"}', values: 50x40}
      - {series: 'quorate_disk_reserve_bytes{job="quorate",instance="good"}', values: 50x40}
      - {series: 'quorate_disk_size_bytes{job="quorate",instance="bad"}', values: 1000x40}
      - {series: 'quorate_disk_size_bytes{job="quorate",instance="good"}', values: 1000x40}
    alert_rule_test:
      - {alertname: QuorateDiskAlmostFull, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateDiskAlmostFull
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: bad has less than 10 % of its disk left above the reserve
              description: Add space or delete data before writes are rejected with NOSPACE.
  - interval: 1m
    input_series:
      - {series: 'quorate_memory_resident_bytes{job="quorate",instance="bad"}', values: 95x40}
      - {series: 'quorate_memory_resident_bytes{job="quorate",instance="good"}', values: 85x40}
      - {series: 'quorate_memory_limit_bytes{job="quorate",instance="bad"}', values: 100x40}
      - {series: 'quorate_memory_limit_bytes{job="quorate",instance="good"}', values: 100x40}
    alert_rule_test:
      - {alertname: QuorateMemoryHigh, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateMemoryHigh
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: bad uses more than 90 % of its memory limit
              description: Raise the limit, or lower cache_mb or client_memory_mb.
  - interval: 1m
    input_series:
      - {series: 'quorate_open_fds{job="quorate",instance="bad"}', values: 900x40}
      - {series: 'quorate_open_fds{job="quorate",instance="good"}', values: 700x40}
      - {series: 'quorate_max_fds{job="quorate",instance="bad"}', values: 1024x40}
      - {series: 'quorate_max_fds{job="quorate",instance="good"}', values: 1024x40}
    alert_rule_test:
      - {alertname: QuorateDescriptorsHigh, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateDescriptorsHigh
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: bad uses more than 80 % of its file descriptors
              description: Raise the limit, or look for leaked connections with CLIENT LIST.
  - interval: 1m
    input_series:
      - {series: 'quorate_clients_refused_total{job="quorate",instance="bad"}', values: 0x5 1x40}
      - {series: 'quorate_clients_refused_total{job="quorate",instance="good"}', values: 7x40}
    alert_rule_test:
      - {alertname: QuorateClientsRefused, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateClientsRefused
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: bad refuses connections
              description: It has reached max_clients.
  - interval: 1m
    input_series:
      - {series: 'quorate_event_loop_stall_seconds_total{job="quorate",instance="bad"}', values: 0+6x40}
      - {series: 'quorate_event_loop_stall_seconds_total{job="quorate",instance="good"}', values: 0+1x40}
    alert_rule_test:
      - {alertname: QuorateEventLoopStalls, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateEventLoopStalls
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: The event loop of bad is stalled more than 5 % of the time
              description: Check for a slow disk, swapping or CPU throttling.
  - interval: 1m
    input_series:
      - {series: 'quorate_request_seconds_bucket{job="quorate",instance="bad",kind="write",le="0.256000"}', values: 0+90x40}
      - {series: 'quorate_request_seconds_bucket{job="quorate",instance="good",kind="write",le="0.256000"}', values: 0+100x40}
      - {series: 'quorate_request_seconds_bucket{job="quorate",instance="bad",kind="write",le="1.024000"}', values: 0+100x40}
      - {series: 'quorate_request_seconds_bucket{job="quorate",instance="good",kind="write",le="1.024000"}', values: 0+100x40}
      - {series: 'quorate_request_seconds_bucket{job="quorate",instance="bad",kind="write",le="+Inf"}', values: 0+100x40}
      - {series: 'quorate_request_seconds_bucket{job="quorate",instance="good",kind="write",le="+Inf"}', values: 0+100x40}
    alert_rule_test:
      - {alertname: QuorateSlowWrites, eval_time: 9m, exp_alerts: []}
      - alertname: QuorateSlowWrites
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, kind: write, severity: warning}
            exp_annotations:
              summary: The p99 write latency of bad is above 500 ms
              description: Look for request.slow in its log, and check the sync and round-trip times.
  - interval: 1m
    input_series:
      - {series: 'quorate_namespace_leader_changes_total{job="quorate",instance="bad",namespace="carts"}', values: 0+1x40}
      - {series: 'quorate_namespace_leader_changes_total{job="quorate",instance="good",namespace="carts"}', values: 0 2 4 6x40}
    alert_rule_test:
      - {alertname: QuorateFrequentElections, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateFrequentElections
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: bad saw more than 8 leader changes of one namespace in 15 minutes
              description: Check for slow disks, stalls and packet loss.
  - interval: 1m
    input_series:
      - {series: 'quorate_snapshot_transfers_total{job="quorate",instance="bad",direction="send",result="aborted"}', values: 0+1x40}
      - {series: 'quorate_snapshot_transfers_total{job="quorate",instance="good",direction="send",result="aborted"}', values: 0 1x40}
    alert_rule_test:
      - {alertname: QuorateSnapshotsAborted, eval_time: 2m, exp_alerts: []}
      - alertname: QuorateSnapshotsAborted
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: Snapshot transfers of bad keep being aborted
              description: A member may be unable to catch up. Look for snapshot.aborted in the log.
  - interval: 1m
    input_series:
      - {series: 'quorate_namespace_convergence_lag_seconds{job="quorate",instance="bad",namespace="carts"}', values: 0+60x40}
      - {series: 'quorate_namespace_convergence_lag_seconds{job="quorate",instance="good",namespace="carts"}', values: 1x40}
    alert_rule_test:
      - {alertname: QuorateConvergenceLag, eval_time: 6m, exp_alerts: []}
      - alertname: QuorateConvergenceLag
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: Eventual writes at bad take more than a minute to reach every member
              description: The status page of the node shows the member that lags.
  - interval: 1m
    input_series:
      - {series: 'quorate_namespace_switch_phase{job="quorate",instance="bad",namespace="carts",phase="predrain"}', values: 1x40}
      - {series: 'quorate_namespace_switch_phase{job="quorate",instance="good",namespace="carts",phase="steady"}', values: 1x40}
    alert_rule_test:
      - {alertname: QuorateSwitchStuck, eval_time: 0m, exp_alerts: []}
      - alertname: QuorateSwitchStuck
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, namespace: carts, severity: warning}
            exp_annotations:
              summary: The mode switch of carts does not complete
              description: quorate ns info shows what blocks it.
  - interval: 1m
    input_series:
      - {series: 'quorate_namespace_switches_aborted_total{job="quorate",instance="bad",namespace="carts"}', values: 0x4 1x40}
      - {series: 'quorate_namespace_switches_aborted_total{job="quorate",instance="good",namespace="users"}', values: 2x40}
    alert_rule_test:
      - {alertname: QuorateSwitchAborted, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateSwitchAborted
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: quorate, namespace: carts, severity: warning}
            exp_annotations:
              summary: A mode switch of carts was aborted
              description: The log event switch.aborted names the reason and the member.
      - {alertname: QuorateSwitchAborted, eval_time: 20m, exp_alerts: []}
  - interval: 1m
    input_series:
      - {series: 'quorate_tls_certificate_expiry_timestamp_seconds{job="quorate",instance="bad",setting="peer_certificate"}', values: 1209700x40}
      - {series: 'quorate_tls_certificate_expiry_timestamp_seconds{job="quorate",instance="good",setting="peer_certificate"}', values: 2592000x40}
    alert_rule_test:
      - {alertname: QuorateCertificateExpires, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateCertificateExpires
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, setting: peer_certificate, severity: warning}
            exp_annotations:
              summary: The peer_certificate of bad expires within 14 days
              description: Renew it and send SIGHUP.
  - interval: 1m
    input_series:
      - {series: 'quorate_storage_damage_total{job="quorate",instance="bad",store="log"}', values: 0 0 1x70}
      - {series: 'quorate_storage_damage_total{job="quorate",instance="good",store="log"}', values: 0x72}
    alert_rule_test:
      - {alertname: QuorateStorageDamage, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateStorageDamage
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, store: log, severity: warning}
            exp_annotations:
              summary: bad has found damage in its log store
              description: The node repairs it from its peers. Check the disk.
      - {alertname: QuorateStorageDamage, eval_time: 70m, exp_alerts: []}
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="origin_forked"}', values: 0 0 1 0x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="origin_forked"}', values: 0x40}
    alert_rule_test:
      - {alertname: QuorateOriginForked, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateOriginForked
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: origin_forked, severity: warning}
            exp_annotations:
              summary: bad has found a forked log of eventual writes
              description: Keep the data of the member that has stopped, and see A forked log in forked-log.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="old_disk"}', values: 0 0 1 0x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="old_disk"}', values: 0x40}
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="writes_may_be_missing"}', values: 0 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="writes_may_be_missing"}', values: 0x40}
    alert_rule_test:
      - {alertname: QuorateOldDisk, eval_time: 1m, exp_alerts: []}
      - {alertname: QuorateWritesMayBeMissing, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateOldDisk
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: old_disk, severity: warning}
            exp_annotations:
              summary: bad has started on an old copy of its disk
              description: See An old copy in a running cluster in backups.md.
      - alertname: QuorateWritesMayBeMissing
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: writes_may_be_missing, severity: critical}
            exp_annotations:
              summary: bad reports that old disks may have undone acknowledged writes
              description: See An old copy in a running cluster in backups.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_tls_certificate_expiry_timestamp_seconds{job="quorate",instance="bad",setting="peer_authority"}', values: 300x40}
      - {series: 'quorate_tls_certificate_expiry_timestamp_seconds{job="quorate",instance="good",setting="peer_authority"}', values: 300x3 900000x36}
    alert_rule_test:
      - {alertname: QuorateCertificateExpired, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateCertificateExpired
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, setting: peer_authority, severity: critical}
            exp_annotations:
              summary: The peer_authority of bad has expired
              description: Restart no node. Renew it and send SIGHUP.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="credentials_invalid"}', values: 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="inodes_low"}', values: 0 1 0x40}
    alert_rule_test:
      - {alertname: QuorateRestartBlocked, eval_time: 2m, exp_alerts: []}
      - alertname: QuorateRestartBlocked
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: credentials_invalid, severity: critical}
            exp_annotations:
              summary: bad could not return after a restart (credentials_invalid)
              description: Do not restart it. quorate health gives the cause and the next step.
  - interval: 1m
    input_series:
      - {series: 'quorate_disk_free_inodes{job="quorate",instance="bad"}', values: 140x40}
      - {series: 'quorate_disk_free_inodes{job="quorate",instance="good"}', values: 160x40}
      - {series: 'quorate_disk_reserve_inodes{job="quorate",instance="bad"}', values: 50x40}
      - {series: 'quorate_disk_reserve_inodes{job="quorate",instance="good"}', values: 50x40}
      - {series: 'quorate_disk_inodes{job="quorate",instance="bad"}', values: 1000x40}
      - {series: 'quorate_disk_inodes{job="quorate",instance="good"}', values: 1000x40}
    alert_rule_test:
      - {alertname: QuorateInodesAlmostExhausted, eval_time: 4m, exp_alerts: []}
      - alertname: QuorateInodesAlmostExhausted
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: bad has less than 10 % of its inodes left above the reserve
              description: See Few inodes in alarms.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_namespace_ready{job="quorate",instance="a",namespace="bad"}', values: 1 0x40}
      - {series: 'quorate_namespace_ready{job="quorate",instance="b",namespace="bad"}', values: 0x40}
      - {series: 'quorate_namespace_ready{job="quorate",instance="a",namespace="good"}', values: 1x40}
      - {series: 'quorate_namespace_ready{job="quorate",instance="b",namespace="good"}', values: 0x40}
    alert_rule_test:
      - {alertname: QuorateNamespaceNotServed, eval_time: 2m, exp_alerts: []}
      - alertname: QuorateNamespaceNotServed
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: quorate, namespace: bad, severity: critical}
            exp_annotations:
              summary: No replica of bad is ready
              description: Run quorate health. If every replica has lost its state, see disaster-recovery.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="log_damaged"}', values: 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="state_lost"}', values: 0 1 0x40}
    alert_rule_test:
      - {alertname: QuorateRepairPending, eval_time: 10m, exp_alerts: []}
      - alertname: QuorateRepairPending
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: log_damaged, severity: critical}
            exp_annotations:
              summary: bad has had the alarm log_damaged for 10 minutes
              description: Stop no other member. Check the snapshot transfers, and see repair.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_scrub_last_pass_timestamp_seconds{job="quorate",instance="bad",store="state"}', values: 0x4400}
      - {series: 'quorate_scrub_last_pass_timestamp_seconds{job="quorate",instance="good",store="state"}', values: 0x100 6000x4300}
      - {series: 'quorate_scrub_last_pass_timestamp_seconds{job="quorate",instance="restarted",store="log"}', values: 60x100 0x4300}
      - {series: 'process_start_time_seconds{job="quorate",instance="bad"}', values: 0x4400}
      - {series: 'process_start_time_seconds{job="quorate",instance="good"}', values: 0x4400}
      - {series: 'process_start_time_seconds{job="quorate",instance="restarted"}', values: 0x100 6060x4300}
    alert_rule_test:
      - {alertname: QuorateScrubOverdue, eval_time: 72h, exp_alerts: []}
      - alertname: QuorateScrubOverdue
        eval_time: 73h
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, store: state, severity: warning}
            exp_annotations:
              summary: bad has not completed a scrub of its state store for 3 days
              description: Look for scrub.failed in its log, and check that scrub_rate_mb suffices for the size of the store.
  - interval: 1m
    input_series:
      - {series: 'quorate_member_change_pending_seconds{job="quorate",instance="bad"}', values: 0+60x40}
      - {series: 'quorate_member_change_pending_seconds{job="quorate",instance="good"}', values: 0+60x20 0x20}
    alert_rule_test:
      - {alertname: QuorateMemberChangePending, eval_time: 30m, exp_alerts: []}
      - alertname: QuorateMemberChangePending
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, severity: warning}
            exp_annotations:
              summary: A membership change has been pending on bad for over 30 minutes
              description: Run quorate members, which names what it waits for.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="state_unreadable"}', values: 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="state_unreadable"}', values: 0 1 0x40}
    alert_rule_test:
      - {alertname: QuorateStateUnreadable, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateStateUnreadable
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: state_unreadable, severity: critical}
            exp_annotations:
              summary: bad cannot read its state store
              description: Check the disk, and delete nothing. The node resumes when reads work.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="compaction_failing"}', values: 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="compaction_failing"}', values: 0 1 0x40}
    alert_rule_test:
      - {alertname: QuorateCompactionFailing, eval_time: 2m, exp_alerts: []}
      - alertname: QuorateCompactionFailing
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: compaction_failing, severity: critical}
            exp_annotations:
              summary: The compactions of bad keep failing
              description: Check the disk and its free space before writes are held back.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="future_timestamps"}', values: 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="future_timestamps"}', values: 0 1 0x40}
    alert_rule_test:
      - {alertname: QuorateFutureTimestamps, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateFutureTimestamps
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: future_timestamps, severity: critical}
            exp_annotations:
              summary: bad refuses eventual writes because of future timestamps
              description: Correct its clock, and switch the namespace to strong and back. See clocks.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="unreplicated_writes"}', values: 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="unreplicated_writes"}', values: 0 1 0x40}
    alert_rule_test:
      - {alertname: QuorateUnreplicatedWrites, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateUnreplicatedWrites
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: unreplicated_writes, severity: critical}
            exp_annotations:
              summary: bad is running out of space for writes that no majority holds
              description: Reconnect it before it refuses eventual puts. See long-outages.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="member_change_blocked"}', values: 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="member_change_blocked"}', values: 0 1 0x40}
    alert_rule_test:
      - {alertname: QuorateMemberChangeBlocked, eval_time: 5m, exp_alerts: []}
      - alertname: QuorateMemberChangeBlocked
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: member_change_blocked, severity: critical}
            exp_annotations:
              summary: bad reports a blocked membership change
              description: quorate health names the member that it waits for. Start or remove that member.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="cpu_starved"}', values: 0x10 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="cpu_starved"}', values: 0x10 1 1 0x20}
    alert_rule_test:
      - {alertname: QuorateCpuStarved, eval_time: 15m, exp_alerts: []}
      - alertname: QuorateCpuStarved
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: cpu_starved, severity: warning}
            exp_annotations:
              summary: bad is often short of CPU
              description: Raise its CPU limit, or move other load off its machine.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="link_degraded"}', values: 0x10 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="link_degraded"}', values: 0x10 1 1 0x20}
    alert_rule_test:
      - {alertname: QuorateLinkDegraded, eval_time: 15m, exp_alerts: []}
      - alertname: QuorateLinkDegraded
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: link_degraded, severity: warning}
            exp_annotations:
              summary: A peer connection of bad keeps timing out
              description: quorate health names the peer. Check the MTU and the packet loss in both directions.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="state_unrepairable"}', values: 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="state_unrepairable"}', values: 0 1 0x40}
    alert_rule_test:
      - {alertname: QuorateStateUnrepairable, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateStateUnrepairable
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: state_unrepairable, severity: critical}
            exp_annotations:
              summary: bad has a namespace that no member can repair
              description: Delete nothing. quorate health names the namespace; follow disaster-recovery.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="contradicted"}', values: 0 0 1x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="contradicted"}', values: 0x40}
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="duplicate_node"}', values: 0 0 1 0x40}
      - {series: 'quorate_alarm{job="quorate",instance="good",alarm="duplicate_node"}', values: 0x40}
    alert_rule_test:
      - {alertname: QuorateContradicted, eval_time: 1m, exp_alerts: []}
      - {alertname: QuorateDuplicateNode, eval_time: 1m, exp_alerts: []}
      - alertname: QuorateContradicted
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: contradicted, severity: critical}
            exp_annotations:
              summary: bad holds committed writes that a leader has lost
              description: Keep the data directory of this node, and see After a contradiction in disaster-recovery.md.
      - alertname: QuorateDuplicateNode
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: duplicate_node, severity: warning}
            exp_annotations:
              summary: bad has refused a second running copy of a member
              description: Stop the copy; the log event peer.connection_ended has its address. See Cluster identity in members.md.
      - {alertname: QuorateAlarm, eval_time: 30m, exp_alerts: []}
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="former_cluster"}', values: 0 1x40}
    alert_rule_test:
      - {alertname: QuorateFormerCluster, eval_time: 0m, exp_alerts: []}
      - alertname: QuorateFormerCluster
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: former_cluster, severity: critical}
            exp_annotations:
              summary: bad hears from a member of the cluster that it was forced or restored from
              description: Both clusters can grant the same lock. Stop the old members; see disaster-recovery.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="fallback_active"}', values: 0 1x40}
    alert_rule_test:
      - {alertname: QuorateFallbackActive, eval_time: 0m, exp_alerts: []}
      - alertname: QuorateFallbackActive
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: fallback_active, severity: critical}
            exp_annotations:
              summary: bad accepts writes without a quorum
              description: Restore the quorum, and keep the disk of this node. See lost-zone.md.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="fallback_filling"}', values: 0 1x40}
    alert_rule_test:
      - {alertname: QuorateFallbackFilling, eval_time: 0m, exp_alerts: []}
      - alertname: QuorateFallbackFilling
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: fallback_filling, severity: critical}
            exp_annotations:
              summary: bad has used half of its memory for fallback writes
              description: Restore the quorum before it refuses writes.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="late_writes_owed"}', values: 0 1x40}
    alert_rule_test:
      - {alertname: QuorateLateWritesOwed, eval_time: 10m, exp_alerts: []}
      - alertname: QuorateLateWritesOwed
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: late_writes_owed, severity: warning}
            exp_annotations:
              summary: bad waits for the late writes of a member
              description: quorate health names the member. Reconnect it, or remove it with --lost.
  - interval: 1m
    input_series:
      - {series: 'quorate_alarm{job="quorate",instance="bad",alarm="late_writes_listed"}', values: 0 1x40}
    alert_rule_test:
      - {alertname: QuorateLateWritesListed, eval_time: 0m, exp_alerts: []}
      - alertname: QuorateLateWritesListed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: quorate, instance: bad, alarm: late_writes_listed, severity: warning}
            exp_annotations:
              summary: bad has acknowledged writes that were not applied
              description: Review them with quorate ns conflicts --late, and clear the list.
  - interval: 1m
    input_series:
      - {series: 'kube_cronjob_created{namespace="bad",cronjob="quorate-backup"}', values: 0x1700}
      - {series: 'kube_cronjob_created{namespace="good",cronjob="quorate-backup"}', values: 0x1700}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="good",cronjob="quorate-backup"}', values: _x1440 86400x260}
    alert_rule_test:
      - {alertname: QuorateBackupOld, eval_time: 25h, exp_alerts: []}
      - alertname: QuorateBackupOld
        eval_time: 27h
        exp_alerts:
          - exp_labels: {namespace: bad, severity: warning}
            exp_annotations:
              summary: The backup job in bad has not succeeded for 26 hours
              description: Read the log of its last pod. See Backups in kubernetes.md.
