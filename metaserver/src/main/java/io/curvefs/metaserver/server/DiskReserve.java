package io.curvefs.metaserver.server;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.MutateRequest;
import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reserves part of the disk for operations that free space. All servers fill their disks at the
 * same time, and without a reserve not even a file could be removed. Thread-safe.
 */
final class DiskReserve {
  private static final Logger log = LoggerFactory.getLogger(DiskReserve.class);

  /** Enough for a few million removals and for RocksDB compactions. */
  static final long BYTES = 1L << 30;

  private final FreeSpaceSource disk;
  private volatile long free = Long.MAX_VALUE;

  /** Reports the free bytes of the disk that holds the data directory. */
  @FunctionalInterface
  interface FreeSpaceSource {
    long free() throws IOException;
  }

  DiskReserve(FreeSpaceSource disk) {
    this.disk = disk;
  }

  /** Refreshes the free space. Must be called every second. */
  void refresh() {
    long before = free;
    try {
      free = disk.free();
    } catch (IOException e) {
      return; // a failing disk is reported by the code that writes to it
    }
    if (free < BYTES && before >= BYTES) {
      log.error(
          "only {} MiB are free on the disk of --data-dir: until 1 GiB is free, nothing new can"
              + " be created in a group that no other server can take over; enlarge the disk, or"
              + " remove files",
          free >> 20);
    }
  }

  /** Like {@link #refresh()}, and then runs an action if the disk is full. Never throws. */
  void refresh(Runnable whileFull) {
    refresh();
    try {
      if (isFull()) {
        whileFull.run();
      }
    } catch (RuntimeException e) { // it would cancel all later refreshes
      log.warn("cannot react to the full disk: {}", String.valueOf(e));
    }
  }

  /** Returns the free bytes at the last refresh. */
  long free() {
    return free;
  }

  /** Returns whether only the reserve was left at the last refresh. */
  boolean isFull() {
    return free < BYTES;
  }

  /**
   * Checks that there is enough space for a change.
   *
   * @throws ErrorCodeException ENOSPC if the change adds permanent rows and only the reserve is
   *     left
   */
  void require(MutateRequest change) throws ErrorCodeException {
    boolean adds =
        change.hasCreate()
            || change.hasLink()
            || change.hasSetXattr()
            || change.hasShareChunks()
            || change.hasCreateBatch()
            || change.hasShareFiles();
    if (adds && isFull()) {
      throw new ErrorCodeException(
          ErrorCode.ENOSPC, "the disk of the metaserver is full: enlarge it, or remove files");
    }
  }
}
