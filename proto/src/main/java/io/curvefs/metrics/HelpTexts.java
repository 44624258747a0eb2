package io.curvefs.metrics;

import java.util.Map;
import java.util.stream.Collectors;

/**
 * One line on each meter, for who sees it in Prometheus; docs/reference/metrics.md says more. Pure.
 */
final class HelpTexts {
  /** The name of a meter, and its text. That of a timer tells what takes the time. */
  private static final String TEXTS =
      """
      curvefs.info Always 1; its labels say which process this is.
      curvefs.metrics.port Port at which these metrics are served.
      process.cpu.seconds Processor time of the process, user and system.
      process.resident.memory.bytes Resident memory, Java heap and direct memory included.
      process.heap.bytes Java heap in use, garbage that is not collected yet included.
      process.open.fds Open file descriptors.
      process.start.time.seconds When the process started, in seconds since 1970.

      curvefs.fuse.operations Time from a request of the kernel to the mount's answer.
      curvefs.fuse.bytes.read Bytes given to READ requests of the kernel.
      curvefs.fuse.bytes.written Bytes taken from WRITE requests of the kernel.
      curvefs.fuse.opens.local Opens whose reads the kernel answers by itself, from the disk cache.
      curvefs.meta.requests Operations asked of the metaservers; one that is sent again counts once.
      curvefs.meta.answers Time until a metaserver answered, repetitions included.
      curvefs.s3.requests Attempts sent to the object store.
      curvefs.s3.answers Time of attempts at the object store that have ended, well or not.
      curvefs.s3.retries Attempts at the object store that failed and were followed by another.
      curvefs.s3.errors Calls to the object store that ended in an error after all attempts.
      curvefs.s3.outages Times that the object store has stopped answering.
      curvefs.s3.outage.seconds For how long the object store has not answered; 0 while it does.
      curvefs.s3.bytes.sent Bytes of objects sent to the store, each attempt counted whole.
      curvefs.s3.bytes.received Bytes of objects received from the store.
      curvefs.cache.hits Reads that a tier of the block cache answered.
      curvefs.cache.misses Reads that a tier of the block cache could not answer.
      curvefs.cache.bytes.served Bytes of the reads that a tier answered.
      curvefs.cache.bytes.stored Bytes of blocks written to the disk cache or to memcached.
      curvefs.cache.blocks Blocks that a tier holds; always 0 for memcached.
      curvefs.cache.bytes Room that the blocks of a tier take; always 0 for memcached.
      curvefs.cache.evictions Blocks that a tier gave up to make room.
      curvefs.cache.drops Blocks offered to a tier and not taken.
      curvefs.cache.errors Failed reads and writes of a tier, and damaged or forged values.
      curvefs.cache.loads Blocks and ranges loaded from the object store.
      curvefs.cache.prefetches Blocks whose read-ahead began.
      curvefs.cache.prefetches.dropped Blocks not read ahead for lack of threads or memory.
      curvefs.warmup.files Files of warmup jobs that have ended, by outcome.
      curvefs.warmup.bytes Bytes that warmup jobs had to move into a tier.
      curvefs.warmup.jobs Warmup jobs that run or wait.
      curvefs.volume.reads Reads of the volumes.
      curvefs.volume.writes Writes to the volumes.
      curvefs.volume.flushes Flushes of the volumes.
      curvefs.volume.bytes.read Bytes read from the volumes, read-ahead included.
      curvefs.volume.bytes.written Bytes written to the volumes.
      curvefs.volume.bytes.discarded Bytes of freed space discarded on the volumes.
      curvefs.volume.blocks.reserved Blocks that this mount has reserved and not used yet.
      curvefs.buffer.bytes.used Bytes of the page pool in use by writes, reads and the memory tier.
      curvefs.buffer.bytes.max Size of the page pool.
      curvefs.buffer.waits Times that too few pages of the pool were free.
      curvefs.write.buffer.bytes.used Bytes of writes that are gathered or on their way.
      curvefs.write.files.dirty Open files with bytes that other hosts do not see yet.
      curvefs.handles.open Open files and directories.
      curvefs.writeback.files Files with bytes in the write-back journal that are not committed.
      curvefs.writeback.blocks Blocks in the write-back journal that are not committed.
      curvefs.writeback.bytes Bytes in the write-back journal that are not committed.
      curvefs.writeback.journal.bytes Room that the write-back journal takes on the disk.
      curvefs.writeback.journal.bytes.max Room that the journal may take; 0 without write-back.
      curvefs.writeback.oldest.seconds Age of the oldest block in the write-back journal.
      curvefs.writeback.throttled Closes and fsyncs held up because of the write-back deadline.
      curvefs.writeback.failures Failed attempts to read, upload or commit a block of the journal.
      curvefs.writeback.failing 1 if the last upload or commit from the journal failed, else 0.
      curvefs.writeback.damaged Ranges of files that the disk of the journal has lost.
      curvefs.access.log.lines Lines written to the access log.
      curvefs.access.log.dropped Requests that could not be written to the access log.

      curvefs.server.requests Time from the arrival of a request at this metaserver to its answer.
      curvefs.server.disk.free.bytes Free room on the disk of the data directory.
      curvefs.server.disk.total.bytes Size of the disk of the data directory.
      curvefs.sessions Mounts that have a lease; 0 unless this server leads group 0.
      curvefs.raft.entries Entries that this server proposed and that were applied.
      curvefs.raft.commits Time from the proposal of an entry to its answer.
      curvefs.raft.log.writes Time of writes to the raft log, each with one fsync.
      curvefs.raft.applies Time in which a batch of entries became rows.
      curvefs.raft.leader 1 if this server leads the group, else 0.
      curvefs.raft.leader.known 1 if this server leads the group or hears its leader, else 0.
      curvefs.raft.term Newest term in which this server led or followed.
      curvefs.raft.last.index Last entry in this server's log.
      curvefs.raft.committed.index Last entry that a majority has, as far as this server knows.
      curvefs.raft.applied.index Last entry that became rows on this server.
      curvefs.raft.log.bytes Room that the log of the group takes on the disk, about.
      curvefs.group.inodes Inodes in the group; 0 unless this server leads it.
      curvefs.group.bytes Bytes of the files in the group; 0 unless this server leads it.
      curvefs.group.open.files Files that some mount holds open; 0 unless this server leads.
      curvefs.group.garbage.rows Rows whose objects are to be deleted, up to 10,000; of the leader.
      curvefs.group.orphans Unlinked files that may be open, up to 10,000; of the leader.
      curvefs.space.total.bytes Space on volumes that the group holds; of the leader.
      curvefs.space.used.bytes Space on volumes that files have; of the leader.
      curvefs.space.reserved.bytes Space on volumes that mounts have reserved; of the leader.
      curvefs.space.quarantined.bytes Freed space on volumes that rests before reuse; of the leader.
      curvefs.store.rows Rows of the group, by RocksDB's estimate.
      curvefs.store.file.bytes Size of the files of the group's rows.
      curvefs.store.memory.bytes Size of the group's rows that are not flushed.
      curvefs.store.block.cache.bytes RocksDB's blocks in memory, of all groups.
      """;

  private static final Map<String, String> BY_NAME =
      TEXTS
          .lines()
          .filter(line -> !line.isEmpty())
          .map(line -> line.split(" ", 2))
          .collect(Collectors.toUnmodifiableMap(row -> row[0].replace('.', '_'), row -> row[1]));

  private HelpTexts() {}

  /**
   * The text of a metric; empty if it has none.
   *
   * @param family its name in Prometheus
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
    return family.endsWith("_max") ? text + " The longest of the last few minutes." : text;
  }
}
