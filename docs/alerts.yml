# Prometheus alert rules. List this file under rule_files; docs/reference/metrics.md lists the rules.
# If one scrape job covers the metaservers of several clusters, give the targets a 'cluster' label.
groups:
  - name: curvefs-metaservers
    rules:
      - alert: CurveFSNoMajority
        expr: max by (job, cluster, group) (curvefs_raft_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Raft group {{ $labels.group }} has no leader'
          description: Its files cannot be looked up or changed. Start the metaservers that 'curvefs cluster' shows as down.

      # This also fires when all metaservers are down and none is left to report the missing majority.
      - alert: CurveFSMetaserverDown
        expr: up == 0 and on (job, instance) last_over_time(curvefs_info{server_id!=""}[1d])
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'The metaserver at {{ $labels.instance }} is not responding'
          description: Restart it, and check its log for why it stopped.

      - alert: CurveFSDiskFilling
        expr: |
          curvefs_server_disk_free_bytes / curvefs_server_disk_total_bytes < 0.15
          or
          (
            curvefs_server_disk_free_bytes / curvefs_server_disk_total_bytes < 0.5
            and predict_linear(curvefs_server_disk_free_bytes[6h], 24 * 3600) < 2^30
          )
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of metaserver {{ $labels.server_id }} is filling up: {{ $value | humanizePercentage }} free'
          description: Enlarge the disk of its --data-dir, add a metaserver, or remove files.

      - alert: CurveFSDiskFull
        expr: curvefs_server_disk_free_bytes < 2 * 2^30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Metaserver {{ $labels.server_id }} has {{ $value | humanize1024 }}B free'
          description: Below 1 GiB it gives up its leaderships, or rejects requests that create files if no other server has space. Enlarge the disk of its --data-dir, or remove files.

      - alert: CurveFSReplicaDamaged
        expr: curvefs_replicas_damaged > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Metaserver {{ $labels.server_id }} has a damaged replica that is not being repaired'
          description: "'curvefs cluster' shows the group, the cause and the fix."

      - alert: CurveFSReplicasDiffer
        expr: curvefs_replicas_differing > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'A replica on metaserver {{ $labels.server_id }} differs from the others, and no version has a majority'
          description: "Run 'curvefs cluster check' with all metaservers up. If the replicas still differ, take a backup and see 'Damaged data' in docs/operating/recover.md."

      - alert: CurveFSReplicaRepaired
        expr: curvefs_replicas_repaired > 0
        labels: {severity: warning}
        annotations:
          summary: 'Metaserver {{ $labels.server_id }} has repaired a damaged replica in the last seven days'
          description: "No data was lost, but its disk or memory may be failing. 'curvefs cluster' shows the cause."

      - alert: CurveFSReplicaCheckOld
        expr: curvefs_replicas_check_age_seconds > 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'A replica on metaserver {{ $labels.server_id }} has not been checked for two weeks'
          description: "Replicas are normally checked weekly. Run 'curvefs cluster check', which shows what prevents the check."

      - alert: CurveFSSmallWritesStuck
        expr: curvefs_inline_backlog_age_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The metaserver at {{ $labels.instance }} cannot upload the small writes of group {{ $labels.group }}'
          description: Only the metaservers have this data. See the metaserver's log, and check its access to the bucket.

      # Only the coordinator's leader has these series, so they are aggregated to survive a leader change.
      - alert: CurveFSBackupOld
        expr: |
          max without (instance, server_id, version, pod) (
            curvefs_backup_age_seconds > 2 * (curvefs_backup_interval_seconds > 0)
            or curvefs_backup_age_seconds > 2 * 86400 and curvefs_backup_interval_seconds == 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'File system {{ $labels.file_system }} has had no recorded backup for {{ $value | humanizeDuration }}'
          description: "'curvefs cluster' shows why automatic backups fail. If they are off, run 'curvefs fs set NAME --backup-interval 1h'."

      - alert: CurveFSUploadOverdue
        expr: max without (instance, server_id, version, pod) (curvefs_fs_pending_age_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: 'File system {{ $labels.file_system }} has had data only in a write-back journal for {{ $value | humanizeDuration }}'
          description: "Its host may be lost, and removed files stay in the trash meanwhile. 'curvefs writeback status DIR' lists the files."

      - alert: CurveFSLaterHistory
        expr: max without (instance, server_id, version, pod) (curvefs_backup_later_history) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The bucket of file system {{ $labels.file_system }} has a later history than the cluster'
          description: "The cluster was restored to an older state. It deletes nothing and writes no backup until you choose one of the two, with the commands that 'curvefs cluster' shows."

  - name: curvefs-mounts
    rules:
      - alert: CurveFSMountDisconnected
        expr: curvefs_meta_heartbeat_age_seconds > 60
        labels: {severity: critical}
        annotations:
          summary: 'The mount {{ $labels.mount_point }} at {{ $labels.instance }} has lost the metaservers'
          description: Its applications hang or get errors. The mount's log says whether the metaservers are unreachable, have new addresses or reject its token.

      # A scrape cannot tell a dead mount from one that was unmounted: remove the target of a mount that has ended.
      - alert: CurveFSMountDown
        expr: |
          up == 0 and on (job, instance) last_over_time(curvefs_info{mount_point!=""}[1d])
          or curvefs_csi_mount_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A mount at {{ $labels.instance }} is not responding{{ with $labels.volume }}: volume {{ . }}{{ end }}'
          description: Check the host and the mount's log, and mount again if its process has ended.

      - alert: CurveFSStoreAway
        expr: curvefs_s3_outage_seconds > 30
        labels: {severity: critical}
        annotations:
          summary: 'The object store of {{ $labels.file_system }} is not responding to {{ $labels.instance }}'
          description: Applications get EIO after s3_timeout. See the mount's log for the cause.

      - alert: CurveFSMountCrashed
        expr: increase(curvefs_restarts_total{cause="crash"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The mount process of {{ $labels.mount_point }} at {{ $labels.instance }} crashed and was restarted'
          description: Files with unflushed data fail with EIO. See the mount's log for the cause, and the kernel's log for an out-of-memory kill.

      - alert: CurveFSJournalGrowing
        expr: curvefs_writeback_oldest_seconds > 300 and delta(curvefs_writeback_bytes[10m]) >= 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The write-back journal of {{ $labels.mount_point }} at {{ $labels.instance }} is not draining'
          description: This host has the only copy of its data. Uploads are failing or are slower than the writers; see the mount's log.

      - alert: CurveFSJournalFull
        expr: curvefs_writeback_journal_bytes / (curvefs_writeback_journal_bytes_max > 0) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The write-back journal of {{ $labels.mount_point }} at {{ $labels.instance }} is {{ $value | humanizePercentage }} full'
          description: Writers wait for uploads. Raise writeback_size, or check the bandwidth to the object store.

      - alert: CurveFSJournalDamaged
        expr: curvefs_writeback_damaged > 0
        labels: {severity: critical}
        annotations:
          summary: 'The write-back journal of {{ $labels.mount_point }} at {{ $labels.instance }} has lost data'
          description: "'curvefs stats --once' on that host lists each affected file and how to repair it."

      # A cache that is still being filled misses too, but it neither evicts nor rejects blocks.
      - alert: CurveFSCacheUseless
        expr: |
          rate(curvefs_cache_hits_total{tier="disk"}[30m])
            / (rate(curvefs_cache_hits_total[30m]) + rate(curvefs_cache_misses_total[30m])) < 0.05
          and rate(curvefs_cache_misses_total[30m]) > 1
          and rate(curvefs_cache_evictions_total[30m]) + rate(curvefs_cache_drops_total[30m]) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The disk cache of {{ $labels.mount_point }} at {{ $labels.instance }} serves only {{ $value | humanizePercentage }} of the reads'
          description: The working set does not fit in the cache, or data is read only once. Raise cache_size, or share a cache in memcached.

      - alert: CurveFSCacheFailing
        expr: rate(curvefs_cache_errors_total[10m]) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The {{ $labels.tier }} cache of {{ $labels.mount_point }} at {{ $labels.instance }} is failing'
          description: Reads go to the object store instead. A cache disk or memcached server is failing, or an unauthorized client is writing to memcached.
