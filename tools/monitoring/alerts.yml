# Prometheus alert rules. They expect the scrape job to be named "quorate"; alerts_test.yml tests them.
groups:
  - name: quorate
    rules:
      - alert: QuorateNodeDown
        expr: up{job="quorate"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes"
          description: Look for node.failed or node.stopped in its log.
      - alert: QuorateNoQuorum
        expr: count by (job, instance) (quorate_namespace_quorum_reachable == 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no majority in {{ $value }} namespaces"
          description: Run quorate health, and check the other members and the network.
      - alert: QuorateNoLeader
        expr: count by (job, instance) (quorate_namespace_has_leader == 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader of {{ $value }} namespaces"
          description: Run quorate health, and check the disks of the members.
      - alert: QuorateWritesUnavailable
        expr: max by (job, instance) (increase(quorate_namespace_write_unavailable_seconds_total[5m])) > 10
        labels: {severity: critical}
        annotations:
          summary: "Writes through {{ $labels.instance }} were unavailable for more than 10 s in 5 minutes"
          description: The status page of the node shows the namespaces and the cause.
      - alert: QuorateNodeNotReady
        expr: quorate_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: Do not stop another member. Check quorate health and the snapshot transfers.
      - alert: QuoratePeerDown
        expr: quorate_peer_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not connected to node {{ $labels.peer }}"
          description: Check that member and the network.
      - alert: QuorateDiskAlarm
        expr: quorate_alarm{alarm=~"disk_low|disk_stalled|state_store_stalled|replica_stalled"} == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has the alarm {{ $labels.alarm }}"
          description: The node accepts no writes. Free space, or check the disk.
      - alert: QuorateAlarm
        expr: quorate_alarm{alarm!~"disk_low|disk_stalled|state_store_stalled|replica_stalled|certificate_expiring|certificate_expired|inodes_low|credentials_invalid|state_lost|log_damaged|state_unreadable|compaction_failing|unreplicated_writes|future_timestamps|member_change_blocked|cpu_starved|link_degraded|state_unrepairable|former_cluster|fallback_active|fallback_filling|late_writes_owed|late_writes_listed|writes_may_be_missing|contradicted|duplicate_node"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has the alarm {{ $labels.alarm }}"
          description: See alarms.md.
      - alert: QuorateMemberChangePending
        expr: quorate_member_change_pending_seconds > 1800
        labels: {severity: warning}
        annotations:
          summary: "A membership change has been pending on {{ $labels.instance }} for over 30 minutes"
          description: Run quorate members, which names what it waits for.
      - alert: QuorateReplicaDiverged
        expr: quorate_namespace_divergent_members > 0
        labels: {severity: critical}
        annotations:
          summary: "Replicas of {{ $labels.namespace }} have diverged"
          description: See Replica divergence in repair.md, and check the hardware.
      - alert: QuorateStorageDamage
        expr: increase(quorate_storage_damage_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damage in its {{ $labels.store }} store"
          description: The node repairs it from its peers. Check the disk.
      - alert: QuorateOriginForked
        expr: max_over_time(quorate_alarm{alarm="origin_forked"}[1h]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a forked log of eventual writes"
          description: Keep the data of the member that has stopped, and see A forked log in forked-log.md.
      - alert: QuorateOldDisk
        expr: max_over_time(quorate_alarm{alarm="old_disk"}[1h]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has started on an old copy of its disk"
          description: See An old copy in a running cluster in backups.md.
      - alert: QuorateWritesMayBeMissing
        expr: quorate_alarm{alarm="writes_may_be_missing"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports that old disks may have undone acknowledged writes"
          description: See An old copy in a running cluster in backups.md.
      - alert: QuorateContradicted
        expr: quorate_alarm{alarm="contradicted"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} holds committed writes that a leader has lost"
          description: Keep the data directory of this node, and see After a contradiction in disaster-recovery.md.
      - alert: QuorateDuplicateNode
        expr: max_over_time(quorate_alarm{alarm="duplicate_node"}[1h]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused a second running copy of a member"
          description: Stop the copy; the log event peer.connection_ended has its address. See Cluster identity in members.md.
      - alert: QuorateDiskAlmostFull
        expr: (quorate_disk_free_bytes - quorate_disk_reserve_bytes) / quorate_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has less than 10 % of its disk left above the reserve"
          description: Add space or delete data before writes are rejected with NOSPACE.
      - alert: QuorateMemoryHigh
        expr: quorate_memory_resident_bytes / quorate_memory_limit_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90 % of its memory limit"
          description: Raise the limit, or lower cache_mb or client_memory_mb.
      - alert: QuorateDescriptorsHigh
        expr: quorate_open_fds / quorate_max_fds > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 80 % of its file descriptors"
          description: Raise the limit, or look for leaked connections with CLIENT LIST.
      - alert: QuorateClientsRefused
        expr: increase(quorate_clients_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections"
          description: It has reached max_clients.
      - alert: QuorateEventLoopStalls
        expr: rate(quorate_event_loop_stall_seconds_total[5m]) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The event loop of {{ $labels.instance }} is stalled more than 5 % of the time"
          description: Check for a slow disk, swapping or CPU throttling.
      - alert: QuorateSlowWrites
        expr: histogram_quantile(0.99, rate(quorate_request_seconds_bucket{kind="write"}[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 write latency of {{ $labels.instance }} is above 500 ms"
          description: Look for request.slow in its log, and check the sync and round-trip times.
      - alert: QuorateFrequentElections
        expr: max by (job, instance) (increase(quorate_namespace_leader_changes_total[15m])) > 8
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw more than 8 leader changes of one namespace in 15 minutes"
          description: Check for slow disks, stalls and packet loss.
      - alert: QuorateSnapshotsAborted
        expr: sum by (job, instance) (increase(quorate_snapshot_transfers_total{result="aborted"}[30m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "Snapshot transfers of {{ $labels.instance }} keep being aborted"
          description: A member may be unable to catch up. Look for snapshot.aborted in the log.
      - alert: QuorateConvergenceLag
        expr: max by (job, instance) (quorate_namespace_convergence_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Eventual writes at {{ $labels.instance }} take more than a minute to reach every member"
          description: The status page of the node shows the member that lags.
      - alert: QuorateSwitchStuck
        expr: sum by (job, instance, namespace) (quorate_namespace_switch_phase{phase!="steady"}) > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "The mode switch of {{ $labels.namespace }} does not complete"
          description: quorate ns info shows what blocks it.
      - alert: QuorateSwitchAborted
        expr: max by (job, namespace) (increase(quorate_namespace_switches_aborted_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A mode switch of {{ $labels.namespace }} was aborted"
          description: The log event switch.aborted names the reason and the member.
      - alert: QuorateCertificateExpires
        expr: quorate_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.setting }} of {{ $labels.instance }} expires within 14 days"
          description: Renew it and send SIGHUP.
      - alert: QuorateCertificateExpired
        expr: quorate_tls_certificate_expiry_timestamp_seconds - time() <= 0
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.setting }} of {{ $labels.instance }} has expired"
          description: Restart no node. Renew it and send SIGHUP.
      - alert: QuorateRestartBlocked
        expr: quorate_alarm{alarm=~"inodes_low|credentials_invalid"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} could not return after a restart ({{ $labels.alarm }})"
          description: Do not restart it. quorate health gives the cause and the next step.
      - alert: QuorateInodesAlmostExhausted
        expr: (quorate_disk_free_inodes - quorate_disk_reserve_inodes) / quorate_disk_inodes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has less than 10 % of its inodes left above the reserve"
          description: See Few inodes in alarms.md.
      - alert: QuorateNamespaceNotServed
        expr: max by (job, namespace) (quorate_namespace_ready) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No replica of {{ $labels.namespace }} is ready"
          description: Run quorate health. If every replica has lost its state, see disaster-recovery.md.
      - alert: QuorateRepairPending
        expr: quorate_alarm{alarm=~"state_lost|log_damaged"} == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has had the alarm {{ $labels.alarm }} for 10 minutes"
          description: Stop no other member. Check the snapshot transfers, and see repair.md.
      - alert: QuorateScrubOverdue
        expr: time() - (quorate_scrub_last_pass_timestamp_seconds > 0 or quorate_scrub_last_pass_timestamp_seconds + on (job, instance) group_left process_start_time_seconds) > 3 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not completed a scrub of its {{ $labels.store }} store for 3 days"
          description: Look for scrub.failed in its log, and check that scrub_rate_mb suffices for the size of the store.
      - alert: QuorateStateUnreadable
        expr: quorate_alarm{alarm="state_unreadable"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot read its state store"
          description: Check the disk, and delete nothing. The node resumes when reads work.
      - alert: QuorateCompactionFailing
        expr: quorate_alarm{alarm="compaction_failing"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The compactions of {{ $labels.instance }} keep failing"
          description: Check the disk and its free space before writes are held back.
      - alert: QuorateUnreplicatedWrites
        expr: quorate_alarm{alarm="unreplicated_writes"} == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is running out of space for writes that no majority holds"
          description: Reconnect it before it refuses eventual puts. See long-outages.md.
      - alert: QuorateFutureTimestamps
        expr: quorate_alarm{alarm="future_timestamps"} == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses eventual writes because of future timestamps"
          description: Correct its clock, and switch the namespace to strong and back. See clocks.md.
      - alert: QuorateMemberChangeBlocked
        expr: quorate_alarm{alarm="member_change_blocked"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports a blocked membership change"
          description: quorate health names the member that it waits for. Start or remove that member.
      - alert: QuorateCpuStarved
        expr: avg_over_time(quorate_alarm{alarm="cpu_starved"}[10m]) > 0.3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is often short of CPU"
          description: Raise its CPU limit, or move other load off its machine.
      - alert: QuorateLinkDegraded
        expr: avg_over_time(quorate_alarm{alarm="link_degraded"}[10m]) > 0.3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A peer connection of {{ $labels.instance }} keeps timing out"
          description: quorate health names the peer. Check the MTU and the packet loss in both directions.
      - alert: QuorateStateUnrepairable
        expr: quorate_alarm{alarm="state_unrepairable"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a namespace that no member can repair"
          description: Delete nothing. quorate health names the namespace; follow disaster-recovery.md.
      - alert: QuorateFormerCluster
        expr: quorate_alarm{alarm="former_cluster"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} hears from a member of the cluster that it was forced or restored from"
          description: Both clusters can grant the same lock. Stop the old members; see disaster-recovery.md.
      - alert: QuorateFallbackActive
        expr: quorate_alarm{alarm="fallback_active"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} accepts writes without a quorum"
          description: Restore the quorum, and keep the disk of this node. See lost-zone.md.
      - alert: QuorateFallbackFilling
        expr: quorate_alarm{alarm="fallback_filling"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used half of its memory for fallback writes"
          description: Restore the quorum before it refuses writes.
      - alert: QuorateLateWritesOwed
        expr: quorate_alarm{alarm="late_writes_owed"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} waits for the late writes of a member"
          description: quorate health names the member. Reconnect it, or remove it with --lost.
      - alert: QuorateLateWritesListed
        expr: quorate_alarm{alarm="late_writes_listed"} == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has acknowledged writes that were not applied"
          description: Review them with quorate ns conflicts --late, and clear the list.
      - alert: QuorateBackupOld
        # From kube-state-metrics. A job that has never succeeded counts from its creation.
        expr: time() - max by (namespace) ({__name__=~"kube_cronjob_(status_last_successful_time|created)", cronjob="quorate-backup"}) > 26 * 3600
        labels: {severity: warning}
        annotations:
          summary: "The backup job in {{ $labels.namespace }} has not succeeded for 26 hours"
          description: Read the log of its last pod. See Backups in kubernetes.md.
