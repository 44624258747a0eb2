# promtool test rules alerts-test.yml; AlertRulesTest runs it.
rule_files: [../../../../docs/alerts.yml]
evaluation_interval: 1m
tests:
  - name: a group that nobody leads is told; an election, a server that is cut off and another cluster are not
    interval: 1m
    input_series:
      - {series: 'curvefs_raft_leader_known{job="c",instance="s1",server_id="1",group="1"}', values: '1 1 0x10'}
      - {series: 'curvefs_raft_leader_known{job="c",instance="s2",server_id="2",group="1"}', values: '1 1 stale'}
      - {series: 'curvefs_raft_leader_known{job="c",instance="s1",server_id="1",group="2"}', values: '1 1 1 1 1 0 1x6'}
      - {series: 'curvefs_raft_leader_known{job="c",instance="s1",server_id="1",group="3"}', values: '0x12'}
      - {series: 'curvefs_raft_leader_known{job="c",instance="s2",server_id="2",group="3"}', values: '1x12'}
      - {series: 'curvefs_raft_leader_known{job="c",instance="s4",server_id="4",group="1",cluster="other"}', values: '1x12'}
    alert_rule_test:
      - {eval_time: 2m, alertname: CurveFSNoMajority, exp_alerts: []}
      - eval_time: 5m
        alertname: CurveFSNoMajority
        exp_alerts:
          - exp_labels: {severity: critical, job: 'c', group: '1'}
            exp_annotations:
              summary: "Raft group 1 has no leader"
              description: "Its files cannot be looked up or changed. Start the metaservers that 'curvefs cluster' shows as down."

  - name: an old backup fires across a leader change; a lengthened interval and nightly manual backups do not
    interval: 1m
    input_series:
      - {series: 'curvefs_backup_age_seconds{job="c",instance="s1",file_system="failing"}', values: '10800x9 stale'}
      - {series: 'curvefs_backup_interval_seconds{job="c",instance="s1",file_system="failing"}', values: '3600x9 stale'}
      - {series: 'curvefs_backup_age_seconds{job="c",instance="s2",file_system="failing"}', values: '_x10 10800x20'}
      - {series: 'curvefs_backup_interval_seconds{job="c",instance="s2",file_system="failing"}', values: '_x10 3600x20'}
      - {series: 'curvefs_backup_age_seconds{job="c",instance="s2",file_system="large"}', values: '10800x30'}
      - {series: 'curvefs_backup_interval_seconds{job="c",instance="s2",file_system="large"}', values: '9000x30'}
      - {series: 'curvefs_backup_age_seconds{job="c",instance="s2",file_system="nightly"}', values: '86400x30'}
      - {series: 'curvefs_backup_interval_seconds{job="c",instance="s2",file_system="nightly"}', values: '0x30'}
      - {series: 'curvefs_backup_age_seconds{job="c",instance="s2",file_system="forgotten"}', values: '259200x30'}
      - {series: 'curvefs_backup_interval_seconds{job="c",instance="s2",file_system="forgotten"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: CurveFSBackupOld, exp_alerts: []}
      - eval_time: 20m
        alertname: CurveFSBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', file_system: 'failing'}
            exp_annotations:
              summary: "File system failing has had no recorded backup for 3h 0m 0s"
              description: "'curvefs cluster' shows why automatic backups fail. If they are off, run 'curvefs fs set NAME --backup-interval 1h'."
          - exp_labels: {severity: warning, job: 'c', file_system: 'forgotten'}
            exp_annotations:
              summary: "File system forgotten has had no recorded backup for 3d 0h 0m 0s"
              description: "'curvefs cluster' shows why automatic backups fail. If they are off, run 'curvefs fs set NAME --backup-interval 1h'."

  - name: write-back data that is not uploaded
    interval: 1m
    input_series:
      - {series: 'curvefs_fs_pending_age_seconds{job="c",instance="s1",file_system="lost"}', values: '7200x10'}
      - {series: 'curvefs_fs_pending_age_seconds{job="c",instance="s1",file_system="busy"}', values: '300x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: CurveFSUploadOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', file_system: 'lost'}
            exp_annotations:
              summary: "File system lost has had data only in a write-back journal for 2h 0m 0s"
              description: "Its host may be lost, and removed files stay in the trash meanwhile. 'curvefs writeback status DIR' lists the files."

  - name: a later history in the bucket
    interval: 1m
    input_series:
      - {series: 'curvefs_backup_later_history{job="c",instance="s1",file_system="restored"}', values: '1x5 0x5'}
      - {series: 'curvefs_backup_later_history{job="c",instance="s1",file_system="other"}', values: '0x10'}
    alert_rule_test:
      - eval_time: 4m
        alertname: CurveFSLaterHistory
        exp_alerts:
          - exp_labels: {severity: critical, job: 'c', file_system: 'restored'}
            exp_annotations:
              summary: "The bucket of file system restored has a later history than the cluster"
              description: "The cluster was restored to an older state. It deletes nothing and writes no backup until you choose one of the two, with the commands that 'curvefs cluster' shows."
      - {eval_time: 8m, alertname: CurveFSLaterHistory, exp_alerts: []}

  - name: a metaserver that is down is told, a mount that has ended is not
    interval: 1m
    input_series:
      - {series: 'up{job="c",instance="s1"}', values: '1 1 0x60'}
      - {series: 'curvefs_info{job="c",instance="s1",server_id="1"}', values: '1 1 stale'}
      - {series: 'up{job="c",instance="m"}', values: '1 1 0x60'}
      - {series: 'curvefs_info{job="c",instance="m",file_system="train",mount_point="/mnt"}', values: '1 1 stale'}
    alert_rule_test:
      - {eval_time: 3m, alertname: CurveFSMetaserverDown, exp_alerts: []}
      - eval_time: 60m
        alertname: CurveFSMetaserverDown
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 's1'}
            exp_annotations:
              summary: "The metaserver at s1 is not responding"
              description: "Restart it, and check its log for why it stopped."

  - name: a mount without heartbeats fires; an election and a short outage do not
    interval: 1m
    input_series:
      - {series: 'curvefs_meta_heartbeat_age_seconds{instance="lost",mount_point="/mnt"}', values: '2 2 30+60x5'}
      - {series: 'curvefs_meta_heartbeat_age_seconds{instance="election",mount_point="/mnt"}', values: '2 12 45 12 2x4'}
    alert_rule_test:
      - {eval_time: 2m, alertname: CurveFSMountDisconnected, exp_alerts: []}
      - eval_time: 3m
        alertname: CurveFSMountDisconnected
        exp_alerts:
          - exp_labels: {severity: critical, instance: 'lost', mount_point: '/mnt'}
            exp_annotations:
              summary: "The mount /mnt at lost has lost the metaservers"
              description: "Its applications hang or get errors. The mount's log says whether the metaservers are unreachable, have new addresses or reject its token."

  - name: a dead mount fires, also in Kubernetes; a restart, a removed target and a metaserver do not
    interval: 1m
    input_series:
      - {series: 'up{job="c",instance="dead"}', values: '1 1 0x60'}
      - {series: 'curvefs_info{job="c",instance="dead",mount_point="/mnt"}', values: '1 1 stale'}
      - {series: 'up{job="c",instance="restarted"}', values: '1 1 0 0 1x58'}
      - {series: 'curvefs_info{job="c",instance="restarted",mount_point="/mnt"}', values: '1 1 stale _ 1x58'}
      - {series: 'up{job="c",instance="removed"}', values: '1 1 0 stale'}
      - {series: 'curvefs_info{job="c",instance="removed",mount_point="/mnt"}', values: '1 1 stale'}
      - {series: 'up{job="c",instance="s1"}', values: '1 1 0x60'}
      - {series: 'curvefs_info{job="c",instance="s1",server_id="1"}', values: '1 1 stale'}
      - {series: 'curvefs_csi_mount_up{job="c",instance="node",volume="a"}', values: '1 1 0x60'}
      - {series: 'curvefs_csi_mount_up{job="c",instance="node",volume="b"}', values: '1x62'}
    alert_rule_test:
      - {eval_time: 3m, alertname: CurveFSMountDown, exp_alerts: []}
      - eval_time: 60m
        alertname: CurveFSMountDown
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 'dead'}
            exp_annotations:
              summary: "A mount at dead is not responding"
              description: "Check the host and the mount's log, and mount again if its process has ended."
          - exp_labels: {severity: warning, job: 'c', instance: 'node', volume: 'a'}
            exp_annotations:
              summary: "A mount at node is not responding: volume a"
              description: "Check the host and the mount's log, and mount again if its process has ended."

  - name: a disk that is nearly full, or will be within a day, is told; one that stays as it is is not
    interval: 1m
    input_series:
      - {series: 'curvefs_server_disk_free_bytes{job="c",instance="s1",server_id="1"}', values: '10737418240x120'}
      - {series: 'curvefs_server_disk_total_bytes{job="c",instance="s1",server_id="1"}', values: '107374182400x120'}
      - {series: 'curvefs_server_disk_free_bytes{job="c",instance="s2",server_id="2"}', values: '49392123904-107374182x120'}
      - {series: 'curvefs_server_disk_total_bytes{job="c",instance="s2",server_id="2"}', values: '107374182400x120'}
      - {series: 'curvefs_server_disk_free_bytes{job="c",instance="s3",server_id="3"}', values: '42949672960x120'}
      - {series: 'curvefs_server_disk_total_bytes{job="c",instance="s3",server_id="3"}', values: '107374182400x120'}
    alert_rule_test:
      - {eval_time: 20m, alertname: CurveFSDiskFilling, exp_alerts: []}
      - eval_time: 60m
        alertname: CurveFSDiskFilling
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 's1', server_id: '1'}
            exp_annotations:
              summary: "The disk of metaserver 1 is filling up: 10% free"
              description: "Enlarge the disk of its --data-dir, add a metaserver, or remove files."
          - exp_labels: {severity: warning, job: 'c', instance: 's2', server_id: '2'}
            exp_annotations:
              summary: "The disk of metaserver 2 is filling up: 40% free"
              description: "Enlarge the disk of its --data-dir, add a metaserver, or remove files."

  - name: the last two GiB are told
    interval: 1m
    input_series:
      - {series: 'curvefs_server_disk_free_bytes{job="c",instance="s1",server_id="1"}', values: '1073741824x120'}
      - {series: 'curvefs_server_disk_total_bytes{job="c",instance="s1",server_id="1"}', values: '107374182400x120'}
      - {series: 'curvefs_server_disk_free_bytes{job="c",instance="s2",server_id="2"}', values: '3221225472x120'}
      - {series: 'curvefs_server_disk_total_bytes{job="c",instance="s2",server_id="2"}', values: '107374182400x120'}
    alert_rule_test:
      - eval_time: 5m
        alertname: CurveFSDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, job: 'c', instance: 's1', server_id: '1'}
            exp_annotations:
              summary: "Metaserver 1 has 1GiB free"
              description: "Below 1 GiB it gives up its leaderships, or rejects requests that create files if no other server has space. Enlarge the disk of its --data-dir, or remove files."

  - name: a damaged replica fires unless it is repaired soon
    interval: 1m
    input_series:
      - {series: 'curvefs_replicas_damaged{job="c",instance="s1",server_id="1"}', values: '0 1x20'}
      - {series: 'curvefs_replicas_damaged{job="c",instance="s2",server_id="2"}', values: '0 1 1 0x18'}
    alert_rule_test:
      - {eval_time: 2m, alertname: CurveFSReplicaDamaged, exp_alerts: []}
      - eval_time: 10m
        alertname: CurveFSReplicaDamaged
        exp_alerts:
          - exp_labels: {severity: critical, job: 'c', instance: 's1', server_id: '1'}
            exp_annotations:
              summary: "Metaserver 1 has a damaged replica that is not being repaired"
              description: "'curvefs cluster' shows the group, the cause and the fix."

  - name: differing replicas fire unless a late digest decides
    interval: 1m
    input_series:
      - {series: 'curvefs_replicas_differing{job="c",instance="s1",server_id="1"}', values: '0 1x20'}
      - {series: 'curvefs_replicas_differing{job="c",instance="s2",server_id="2"}', values: '0 1 0x19'}
    alert_rule_test:
      - {eval_time: 2m, alertname: CurveFSReplicasDiffer, exp_alerts: []}
      - eval_time: 10m
        alertname: CurveFSReplicasDiffer
        exp_alerts:
          - exp_labels: {severity: critical, job: 'c', instance: 's1', server_id: '1'}
            exp_annotations:
              summary: "A replica on metaserver 1 differs from the others, and no version has a majority"
              description: "Run 'curvefs cluster check' with all metaservers up. If the replicas still differ, take a backup and see 'Damaged data' in docs/operating/recover.md."

  - name: a repair fires until it is a week old
    interval: 1m
    input_series:
      - {series: 'curvefs_replicas_repaired{job="c",instance="s1",server_id="1"}', values: '0 1x20'}
      - {series: 'curvefs_replicas_repaired{job="c",instance="s2",server_id="2"}', values: '1 1 0x19'}
    alert_rule_test:
      - eval_time: 10m
        alertname: CurveFSReplicaRepaired
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 's1', server_id: '1'}
            exp_annotations:
              summary: "Metaserver 1 has repaired a damaged replica in the last seven days"
              description: "No data was lost, but its disk or memory may be failing. 'curvefs cluster' shows the cause."

  - name: a check that is two weeks old fires, and one that is eight days old does not
    interval: 1m
    input_series:
      - {series: 'curvefs_replicas_check_age_seconds{job="c",instance="s1",server_id="1"}', values: '1209601+60x90'}
      - {series: 'curvefs_replicas_check_age_seconds{job="c",instance="s2",server_id="2"}', values: '691200+60x90'}
    alert_rule_test:
      - {eval_time: 2m, alertname: CurveFSReplicaCheckOld, exp_alerts: []}
      - eval_time: 70m
        alertname: CurveFSReplicaCheckOld
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 's1', server_id: '1'}
            exp_annotations:
              summary: "A replica on metaserver 1 has not been checked for two weeks"
              description: "Replicas are normally checked weekly. Run 'curvefs cluster check', which shows what prevents the check."

  - name: an outage is told while it lasts, a pause is not
    interval: 1m
    input_series:
      - {series: 'curvefs_s3_outage_seconds{job="c",instance="away",file_system="train",mount_point="/mnt"}', values: '0 20 80 140 0'}
      - {series: 'curvefs_s3_outage_seconds{job="c",instance="paused",file_system="train",mount_point="/mnt"}', values: '0 5 10 0 0'}
    alert_rule_test:
      - eval_time: 2m
        alertname: CurveFSStoreAway
        exp_alerts:
          - exp_labels: {severity: critical, job: 'c', instance: 'away', file_system: 'train', mount_point: '/mnt'}
            exp_annotations:
              summary: "The object store of train is not responding to away"
              description: "Applications get EIO after s3_timeout. See the mount's log for the cause."
      - {eval_time: 4m, alertname: CurveFSStoreAway, exp_alerts: []}

  - name: a journal that grows or is stuck is told; one that drains, or is young, is not
    interval: 1m
    input_series:
      - {series: 'curvefs_writeback_oldest_seconds{job="c",instance="grows",file_system="train",mount_point="/mnt"}', values: '0+60x20'}
      - {series: 'curvefs_writeback_bytes{job="c",instance="grows",file_system="train",mount_point="/mnt"}', values: '0+1000x20'}
      - {series: 'curvefs_writeback_oldest_seconds{job="c",instance="stuck",file_system="train",mount_point="/mnt"}', values: '0+60x20'}
      - {series: 'curvefs_writeback_bytes{job="c",instance="stuck",file_system="train",mount_point="/mnt"}', values: '5000x20'}
      - {series: 'curvefs_writeback_oldest_seconds{job="c",instance="drains",file_system="train",mount_point="/mnt"}', values: '0+60x20'}
      - {series: 'curvefs_writeback_bytes{job="c",instance="drains",file_system="train",mount_point="/mnt"}', values: '90000-1000x20'}
      - {series: 'curvefs_writeback_oldest_seconds{job="c",instance="young",file_system="train",mount_point="/mnt"}', values: '5x20'}
      - {series: 'curvefs_writeback_bytes{job="c",instance="young",file_system="train",mount_point="/mnt"}', values: '0+1000x20'}
    alert_rule_test:
      - {eval_time: 8m, alertname: CurveFSJournalGrowing, exp_alerts: []}
      - eval_time: 15m
        alertname: CurveFSJournalGrowing
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 'grows', file_system: 'train', mount_point: '/mnt'}
            exp_annotations:
              summary: "The write-back journal of /mnt at grows is not draining"
              description: "This host has the only copy of its data. Uploads are failing or are slower than the writers; see the mount's log."
          - exp_labels: {severity: warning, job: 'c', instance: 'stuck', file_system: 'train', mount_point: '/mnt'}
            exp_annotations:
              summary: "The write-back journal of /mnt at stuck is not draining"
              description: "This host has the only copy of its data. Uploads are failing or are slower than the writers; see the mount's log."

  - name: a full journal is told; one that an earlier mount has left is not
    interval: 1m
    input_series:
      - {series: 'curvefs_writeback_journal_bytes{job="c",instance="full",file_system="train",mount_point="/mnt"}', values: '95x20'}
      - {series: 'curvefs_writeback_journal_bytes_max{job="c",instance="full",file_system="train",mount_point="/mnt"}', values: '100x20'}
      - {series: 'curvefs_writeback_journal_bytes{job="c",instance="half",file_system="train",mount_point="/mnt"}', values: '50x20'}
      - {series: 'curvefs_writeback_journal_bytes_max{job="c",instance="half",file_system="train",mount_point="/mnt"}', values: '100x20'}
      - {series: 'curvefs_writeback_journal_bytes{job="c",instance="left",file_system="train",mount_point="/mnt"}', values: '95x20'}
      - {series: 'curvefs_writeback_journal_bytes_max{job="c",instance="left",file_system="train",mount_point="/mnt"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: CurveFSJournalFull
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 'full', file_system: 'train', mount_point: '/mnt'}
            exp_annotations:
              summary: "The write-back journal of /mnt at full is 95% full"
              description: "Writers wait for uploads. Raise writeback_size, or check the bandwidth to the object store."

  - name: lost bytes are told at once
    interval: 1m
    input_series:
      - {series: 'curvefs_writeback_damaged{job="c",instance="m",file_system="train",mount_point="/mnt"}', values: '0 2'}
    alert_rule_test:
      - {eval_time: 0m, alertname: CurveFSJournalDamaged, exp_alerts: []}
      - eval_time: 1m
        alertname: CurveFSJournalDamaged
        exp_alerts:
          - exp_labels: {severity: critical, job: 'c', instance: 'm', file_system: 'train', mount_point: '/mnt'}
            exp_annotations:
              summary: "The write-back journal of /mnt at m has lost data"
              description: "'curvefs stats --once' on that host lists each affected file and how to repair it."

  - name: a full cache without hits is told; a first epoch, a cache that helps and an idle one are not
    interval: 1m
    input_series:
      - {series: 'curvefs_cache_hits_total{job="c",instance="evicts",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+60x120'}
      - {series: 'curvefs_cache_misses_total{job="c",instance="evicts",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+5940x120'}
      - {series: 'curvefs_cache_evictions_total{job="c",instance="evicts",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+5000x120'}
      - {series: 'curvefs_cache_drops_total{job="c",instance="evicts",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+0x120'}
      - {series: 'curvefs_cache_hits_total{job="c",instance="refuses",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+0x120'}
      - {series: 'curvefs_cache_misses_total{job="c",instance="refuses",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+6000x120'}
      - {series: 'curvefs_cache_evictions_total{job="c",instance="refuses",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+0x120'}
      - {series: 'curvefs_cache_drops_total{job="c",instance="refuses",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+6000x120'}
      - {series: 'curvefs_cache_hits_total{job="c",instance="fills",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+0x120'}
      - {series: 'curvefs_cache_misses_total{job="c",instance="fills",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+6000x120'}
      - {series: 'curvefs_cache_evictions_total{job="c",instance="fills",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+0x120'}
      - {series: 'curvefs_cache_drops_total{job="c",instance="fills",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+0x120'}
      - {series: 'curvefs_cache_hits_total{job="c",instance="helps",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+3000x120'}
      - {series: 'curvefs_cache_misses_total{job="c",instance="helps",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+3000x120'}
      - {series: 'curvefs_cache_evictions_total{job="c",instance="helps",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+3000x120'}
      - {series: 'curvefs_cache_drops_total{job="c",instance="helps",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+0x120'}
      - {series: 'curvefs_cache_hits_total{job="c",instance="idle",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+0x120'}
      - {series: 'curvefs_cache_misses_total{job="c",instance="idle",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+10x120'}
      - {series: 'curvefs_cache_evictions_total{job="c",instance="idle",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+10x120'}
      - {series: 'curvefs_cache_drops_total{job="c",instance="idle",file_system="train",mount_point="/mnt",tier="disk"}', values: '0+0x120'}
    alert_rule_test:
      - {eval_time: 50m, alertname: CurveFSCacheUseless, exp_alerts: []}
      - eval_time: 100m
        alertname: CurveFSCacheUseless
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 'evicts', file_system: 'train', mount_point: '/mnt', tier: 'disk'}
            exp_annotations:
              summary: "The disk cache of /mnt at evicts serves only 1% of the reads"
              description: "The working set does not fit in the cache, or data is read only once. Raise cache_size, or share a cache in memcached."
          - exp_labels: {severity: warning, job: 'c', instance: 'refuses', file_system: 'train', mount_point: '/mnt', tier: 'disk'}
            exp_annotations:
              summary: "The disk cache of /mnt at refuses serves only 0% of the reads"
              description: "The working set does not fit in the cache, or data is read only once. Raise cache_size, or share a cache in memcached."

  - name: errors that go on are told, a single one is not
    interval: 1m
    input_series:
      - {series: 'curvefs_cache_errors_total{job="c",instance="forged",file_system="train",mount_point="/mnt",tier="memcached"}', values: '0+60x30'}
      - {series: 'curvefs_cache_errors_total{job="c",instance="once",file_system="train",mount_point="/mnt",tier="disk"}', values: '0 0 1x28'}
    alert_rule_test:
      - eval_time: 25m
        alertname: CurveFSCacheFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 'forged', file_system: 'train', mount_point: '/mnt', tier: 'memcached'}
            exp_annotations:
              summary: "The memcached cache of /mnt at forged is failing"
              description: "Reads go to the object store instead. A cache disk or memcached server is failing, or an unauthorized client is writing to memcached."

  - name: a recent crash fires; an upgrade, an old crash and a remount do not
    interval: 1m
    input_series:
      - {series: 'curvefs_restarts_total{job="c",instance="gpu-7",file_system="train",mount_point="/mnt",cause="crash"}', values: '0x20 _ 1x10'}
      - {series: 'curvefs_restarts_total{job="c",instance="upgraded",file_system="train",mount_point="/mnt",cause="upgrade"}', values: '0x20 1x10'}
      - {series: 'curvefs_restarts_total{job="c",instance="earlier",file_system="train",mount_point="/mnt",cause="crash"}', values: '0 1x30'}
      - {series: 'curvefs_restarts_total{job="c",instance="remounted",file_system="train",mount_point="/mnt",cause="crash"}', values: '3x20 0x10'}
    alert_rule_test:
      - eval_time: 25m
        alertname: CurveFSMountCrashed
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 'gpu-7', file_system: 'train', mount_point: '/mnt', cause: 'crash'}
            exp_annotations:
              summary: "The mount process of /mnt at gpu-7 crashed and was restarted"
              description: "Files with unflushed data fail with EIO. See the mount's log for the cause, and the kernel's log for an out-of-memory kill."

  - name: a stuck backlog of small writes fires; a steady one does not
    interval: 1m
    input_series:
      - {series: 'curvefs_inline_backlog_age_seconds{job="c",instance="m1",group="1"}', values: '0+60x10'}
      - {series: 'curvefs_inline_backlog_age_seconds{job="c",instance="m1",group="2"}', values: '5x10'}
    alert_rule_test:
      - eval_time: 10m
        alertname: CurveFSSmallWritesStuck
        exp_alerts:
          - exp_labels: {severity: warning, job: 'c', instance: 'm1', group: '1'}
            exp_annotations:
              summary: "The metaserver at m1 cannot upload the small writes of group 1"
              description: "Only the metaservers have this data. See the metaserver's log, and check its access to the bucket."
