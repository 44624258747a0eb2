package io.curvefs.runtime.metrics;

import java.util.Map;
import java.util.stream.Collectors;

/**
 * The one-line Prometheus help text of each meter, which docs/reference/metrics.md repeats. Pure.
 */
final class MetricHelpTexts {
  /**
   * One meter per line: its name, then its help text. A timer's text names the operation that is
   * timed.
   */
  private static final String TEXTS =
      """
      curvefs.info Always 1; its labels say which process this is.
      curvefs.metrics.port Port on which these metrics are served.
      process.cpu.seconds CPU time of the process, user and system.
      process.cpu.wait.seconds Time that the threads of the process waited for a core.
      process.resident.memory.bytes Resident memory, Java heap and direct memory included.
      process.heap.bytes Java heap in use, garbage that is not collected yet included.
      process.open.fds Open file descriptors.
      process.start.time.seconds When the process started, in seconds since 1970.

      curvefs.fuse.operations Latency of FUSE requests, from arrival to reply.
      curvefs.fuse.bytes.read Bytes returned by FUSE READ requests.
      curvefs.fuse.bytes.written Bytes accepted by FUSE WRITE requests.
      curvefs.fuse.invalidations.timeouts Replies sent before the kernel had dropped stale pages.
      curvefs.fuse.opens.local Opens whose reads the kernel serves directly from the disk cache.
      curvefs.meta.requests Requests to the metaservers; a retried request counts once.
      curvefs.meta.answers Latency of metaserver requests, including retries.
      curvefs.meta.heartbeat.age.seconds Age of the last heartbeat that the metaservers acknowledged.
      curvefs.meta.rtt.seconds Round-trip time to the metaservers.
      curvefs.s3.requests Requests sent to the object store, including retries.
      curvefs.s3.answers Latency of completed object store attempts, successful or not.
      curvefs.s3.reissued GETs that took far longer than their peers and were sent again.
      curvefs.s3.reissued.puts Slow PUTs that were sent again.
      curvefs.s3.retries Object store attempts that failed and were retried.
      curvefs.s3.throttled Responses in which the object store asked the mount to slow down.
      curvefs.s3.errors Calls to the object store that failed after all retries.
      curvefs.s3.outages Number of times the object store stopped responding.
      curvefs.s3.outage.seconds Duration of the current object store outage; 0 if there is none.
      curvefs.s3.bytes.sent Bytes of objects sent to the store, each attempt counted in full.
      curvefs.s3.bytes.received Bytes of objects received from the store.
      curvefs.s3.download.seconds Total time spent receiving the bodies of GETs.
      curvefs.s3.download.busy.seconds Time in which the body of at least one GET was arriving.
      curvefs.s3.download.limit.wait.seconds Total time that GETs waited for download_limit.
      curvefs.replica.bytes.received Bytes of objects received from the site's replica.
      curvefs.replica.misses Reads whose object the site's replica did not have.
      curvefs.replica.errors Reads from the site's replica that failed or found an unusable object.
      curvefs.replica.skipped Reads that bypassed the site's replica after its errors or misses.
      curvefs.cache.hits Reads that a tier of the block cache served.
      curvefs.cache.misses Reads that a tier of the block cache could not serve.
      curvefs.cache.bytes.served Bytes served by a tier.
      curvefs.cache.bytes.stored Bytes of blocks written to the disk cache or to memcached.
      curvefs.cache.disk.read.seconds Total duration of the disk cache's hits.
      curvefs.cache.disk.bytes.max Size limit of the disk cache, given the free space of its disks.
      curvefs.cache.disk.room.bytes Size that the disk cache could have without cache_size, summed over its directories.
      curvefs.memcached.servers Memcached servers that the mount knows.
      curvefs.memcached.servers.down Memcached servers that are out of service.
      curvefs.memcached.memory.bytes.max Memory of the memcached servers in service.
      curvefs.memcached.ssd.bytes.max SSD space (extstore) of the memcached servers in service.
      curvefs.memcached.usable.bytes File data that fits on the memcached servers in service.
      curvefs.cache.blocks Blocks that a tier holds; always 0 for memcached.
      curvefs.cache.bytes Space used by the blocks of a tier; always 0 for memcached.
      curvefs.cache.evictions Blocks evicted from a tier.
      curvefs.cache.drops Blocks that a tier did not admit.
      curvefs.cache.errors Failed reads and writes of a tier, and damaged or forged values.
      curvefs.cache.loads Blocks and ranges loaded from the object store.
      curvefs.cache.prefetches Blocks whose read-ahead began.
      curvefs.cache.prefetches.dropped Blocks not read ahead for lack of threads or memory.
      curvefs.cache.directory.prefetched Files of small directories requested ahead of their first read.
      curvefs.cache.directory.used Prefetched files that were then read.
      curvefs.cache.leases.acquired Download leases that this mount took in memcached.
      curvefs.cache.leases.waits Waits for a block that another host was downloading.
      curvefs.cache.leases.wait.seconds Total duration of the waits for other hosts' downloads.
      curvefs.cache.leases.timeouts Waits for another host's download that timed out.
      curvefs.warmup.files Files of warmup jobs that are finished, by outcome.
      curvefs.warmup.bytes Bytes that warmup jobs transferred into a tier.
      curvefs.warmup.jobs Warmup jobs that are running or queued.
      curvefs.jobbudget.memory.bytes Heap that warmups and commands such as copy have reserved.
      curvefs.jobbudget.memory.limit.bytes Heap that jobs may reserve in total.
      curvefs.jobbudget.threads Threads that jobs have reserved.
      curvefs.jobbudget.threads.limit Threads that jobs may reserve in total.
      curvefs.jobbudget.waiting Jobs that are queued.
      curvefs.volume.reads Reads of the volumes.
      curvefs.volume.writes Writes to the volumes.
      curvefs.volume.flushes Flushes of the volumes.
      curvefs.volume.bytes.read Bytes read from the volumes, read-ahead included.
      curvefs.volume.bytes.written Bytes written to the volumes.
      curvefs.volume.bytes.discarded Bytes of freed space discarded on the volumes.
      curvefs.volume.space.wait.seconds Time that writes waited for freed blocks.
      curvefs.volume.blocks.reserved Blocks that this mount has reserved and not used yet.
      curvefs.buffer.bytes.used Bytes of the page pool in use by writes, reads and the memory tier.
      curvefs.buffer.bytes.max Size of the page pool.
      curvefs.buffer.waits Number of waits for free pages in the pool.
      curvefs.write.buffer.bytes.used Bytes of writes that are buffered or in flight.
      curvefs.write.files.dirty Open files with data that other hosts cannot see yet.
      curvefs.handles.open Open files and directories.
      curvefs.restarts Times that the mount's worker process was replaced, by cause.
      curvefs.small.writes Commits and merges that carried their data to a metaserver.
      curvefs.small.writes.bytes File data that commits and merges carried to a metaserver.
      curvefs.small.writes.fallbacks Small flushes that the mount uploaded itself, by cause.
      curvefs.small.reads Blocks read from a metaserver because they were not uploaded yet.
      curvefs.writeback.files Files with bytes in the write-back journal that are not committed.
      curvefs.writeback.blocks Blocks in the write-back journal that are not committed.
      curvefs.writeback.bytes Bytes in the write-back journal that are not committed.
      curvefs.writeback.journal.bytes Disk space used by the write-back journal.
      curvefs.writeback.journal.bytes.max Size limit of the journal; 0 without write-back.
      curvefs.writeback.journal.volatile 1 if the journal is on a tmpfs or ramfs, else 0.
      curvefs.writeback.oldest.seconds Age of the oldest block in the write-back journal.
      curvefs.writeback.readers.waiting Requests that wait for the upload of another mount.
      curvefs.writeback.throttled Closes and fsyncs delayed because of the write-back deadline.
      curvefs.writeback.failures Failed attempts to read, upload or commit a block of the journal.
      curvefs.writeback.failing 1 if the last upload or commit from the journal failed, else 0.
      curvefs.writeback.damaged File ranges lost by the journal's disk, or whose file a recovery has lost.
      curvefs.access.log.lines Lines written to the access log.
      curvefs.access.log.dropped Requests that could not be written to the access log.

      curvefs.server.requests Latency of requests on this metaserver, from arrival to response.
      curvefs.server.overload.rejections Requests rejected because of overload, which clients retry.
      curvefs.server.disk.free.bytes Free space on the disk of the data directory.
      curvefs.server.disk.total.bytes Size of the disk of the data directory.
      curvefs.server.format.version Format version of the data directory.
      curvefs.server.lease.polls Completed requests that renew a metadata lease and wait for recalls.
      curvefs.replicas.damaged Replicas on this server that are damaged and not repaired yet.
      curvefs.replicas.differing Replicas on this server whose rows differ from another replica's, while no version has a majority.
      curvefs.replicas.repaired Damaged replicas that this server has repaired in the last seven days.
      curvefs.replicas.check.age.seconds Time since the last check of this server's least recently checked replica.
      curvefs.sessions Mounts that have a session; 0 unless this server leads group 0.
      curvefs.raft.entries Entries that this server proposed and that were applied.
      curvefs.raft.commits Latency from proposing an entry to its response.
      curvefs.raft.log.write.age.seconds How long the unfinished write to the Raft log has taken; 0 if there is none.
      curvefs.raft.log.writes Latency of Raft log writes, each with one fsync.
      curvefs.raft.applies Time to apply a batch of log entries.
      curvefs.raft.leader 1 if this server leads the group, else 0.
      curvefs.raft.leader.known 1 if this server leads the group or is in contact with its leader, else 0.
      curvefs.raft.term Newest term in which this server led or followed.
      curvefs.raft.first.index First entry in this server's log; rises when the log is truncated.
      curvefs.raft.last.index Last entry in this server's log.
      curvefs.raft.committed.index Last entry that a majority has, as far as this server knows.
      curvefs.raft.applied.index Last entry applied on this server.
      curvefs.raft.log.bytes Approximate disk space used by the group's log.
      curvefs.group.inodes Inodes in the group; 0 unless this server leads it.
      curvefs.group.bytes Bytes of the files in the group; 0 unless this server leads it.
      curvefs.group.open.files Files that some mount holds open; 0 unless this server leads.
      curvefs.group.name.waits Attempts to rename, remove or reuse a name that another kernel cached.
      curvefs.group.recalls Recalls of metadata leases, counted once for each holder.
      curvefs.group.notices Notices of a change to an open file, counted once for each other mount that watches it.
      curvefs.group.recall.waits Changes that waited for a lease recall.
      curvefs.group.recall.wait.seconds Total time that changes waited for lease recalls.
      curvefs.group.recall.timeouts Lease holders that did not acknowledge a recall in time.
      curvefs.group.garbage.rows Rows whose objects are to be deleted, up to 10,000; leader only.
      curvefs.group.held.bytes Bytes of deleted data that are held for backups; leader only.
      curvefs.group.orphans Unlinked files that may be open, up to 10,000; leader only.
      curvefs.group.pending.files Files with data that is only in a write-back journal, up to 10,000; leader only.
      curvefs.group.compaction.backlog Chunks that await the compactor, up to 10,000; leader only.
      curvefs.inline.backlog.bytes Bytes of small writes that await their upload; leader only.
      curvefs.inline.backlog.blocks Blocks of small writes that await their upload; leader only.
      curvefs.inline.backlog.age.seconds Wait of the oldest small write that is due for its upload, under this leader.
      curvefs.space.total.bytes Space on volumes that the group holds; leader only.
      curvefs.space.used.bytes Space on volumes used by files; leader only.
      curvefs.space.reserved.bytes Space on volumes that mounts have reserved; leader only.
      curvefs.space.quarantined.bytes Freed space on volumes that is quarantined before reuse; leader only.
      curvefs.fs.used.bytes Length of the files of a file system, including the trash.
      curvefs.fs.used.inodes Inodes of a file system, including the trash.
      curvefs.fs.trash.bytes Data of the files in the trash.
      curvefs.fs.trash.inodes Inodes in the trash.
      curvefs.fs.pending.age.seconds Age of the oldest data that is only in a write-back journal.
      curvefs.fs.held.bytes Deleted data of a file system that is held for backups.
      curvefs.fs.quotas Directories with a quota, including those that have no series.
      curvefs.quota.used.bytes Bytes counted against the quota of a directory.
      curvefs.quota.used.inodes Inodes counted against the quota of a directory.
      curvefs.quota.limit.bytes Limit of a quota on bytes; 0 if there is none.
      curvefs.quota.limit.inodes Limit of a quota on inodes; 0 if there is none.
      curvefs.backup.age.seconds Age of the newest backup, or of a file system that has none.
      curvefs.backup.interval.seconds Current time between automatic backups; 0 if they are off.
      curvefs.backup.failures Consecutive failed attempts to write a backup to the bucket.
      curvefs.backup.later.history 1 while a later history in the bucket stops deletion and backups.
      curvefs.store.rows Rows of the group, by RocksDB's estimate.
      curvefs.store.file.bytes Size of the files of the group's rows.
      curvefs.store.memory.bytes Size of the group's rows that are not flushed.
      curvefs.store.block.cache.bytes Size of the RocksDB block cache, shared by all groups.
      """;

  private static final Map<String, String> BY_NAME =
      TEXTS
          .lines()
          .filter(line -> !line.isEmpty())
          .map(line -> line.split(" ", 2))
          .collect(Collectors.toUnmodifiableMap(row -> row[0].replace('.', '_'), row -> row[1]));

  private MetricHelpTexts() {}

  /**
   * Returns a metric's help text, or an empty string if it has none.
   *
   * @param family the metric's name in Prometheus
   */
  static String of(String family) {
    String own = BY_NAME.get(family);
    if (own != null) {
      return own;
    }
    String text = BY_NAME.get(family.replaceFirst("_(total|seconds|seconds_max)$", ""));
    if (text == null) {
      return "";
    }
    return family.endsWith("_max") ? text + " Maximum over the last few minutes." : text;
  }
}
