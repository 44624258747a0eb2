package io.curvefs.metaserver.server;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.MutateRequest;
import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a part of the disk for what makes room: when all servers have filled theirs, which happens
 * together, not even a file could be removed. Thread-safe.
 */
final class DiskReserve {
  private static final Logger log = LoggerFactory.getLogger(DiskReserve.class);

  /** Some million removals, and what RocksDB needs to merge its files. */
  static final long BYTES = 1L << 30;

  private final Disk disk;
  private volatile long free = Long.MAX_VALUE;

  /** Tells the free bytes of the disk that the data directory is on. */
  @FunctionalInterface
  interface Disk {
    long free() throws IOException;
  }

  DiskReserve(Disk disk) {
    this.disk = disk;
  }

  /** To be called every second. */
  void look() {
    long before = free;
    try {
      free = disk.free();
    } catch (IOException e) {
      return; // who writes to it finds out what is wrong
    }
    if (free < BYTES && before >= BYTES) {
      log.error(
          "only {} MiB are free on the disk of --data-dir: nothing new can be created"
              + " until 1 GiB is free; enlarge the disk, or remove files",
          free >> 20);
    }
  }

  /** Free bytes when it last looked. */
  long free() {
    return free;
  }

  /**
   * @throws RefusedException ENOSPC for what adds to the rows for good, when only the reserve is
   *     left
   */
  void require(MutateRequest change) throws RefusedException {
    boolean adds =
        change.hasCreate() || change.hasLink() || change.hasSetXattr() || change.hasShareChunks();
    if (adds && free < BYTES) {
      throw new RefusedException(
          Refusal.ENOSPC, "the disk of the metaserver is full: enlarge it, or remove files");
    }
  }
}
