package io.curvefs.e2e.volume.crash;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Random;

/**
 * Measures the time and the Raft log entries needed to reclaim the space of a very large sparse
 * file after a truncate.
 */
record SparseTruncateScenario(
    CrashTestOptions options,
    CrashTestCluster cluster,
    CrashTestMount mount,
    BlockAccountingChecker checks,
    CrashTestCounters findings) {
  private static final int WRITTEN_BYTES = 2 << 20;
  private static final long GIB = 1L << 30;
  private static final long POLL_MILLIS = 200;

  /**
   * Long enough for blocks to leave quarantine and for Raft groups to return those they no longer
   * need.
   */
  private static final Duration RECLAIM_TIMEOUT = Duration.ofMinutes(3);

  /**
   * Measurements of one truncate.
   *
   * @param seconds time until all blocks were free again
   * @param entries Raft log entries applied in that time, including those of idle groups
   */
  record TruncateMeasurement(double seconds, double callSeconds, double entries, long blocks) {}

  TruncateMeasurement run() throws IOException {
    Random random = new Random(options.seed());
    Path path = mount.root().resolve("sparse");
    byte[] bytes = new byte[WRITTEN_BYTES];
    long before = checks.awaitSettled("before the truncate").used();
    try (SyscallFile file = SyscallFile.create(path)) {
      for (int gib = 0; gib < options.sparseGib(); gib++) {
        random.nextBytes(bytes);
        long offset = gib * GIB + random.nextInt((int) (GIB - WRITTEN_BYTES));
        write(file, bytes, offset);
      }
      file.sync();
    }
    BlockUsageTotals written = checks.awaitSettled("before the truncate");
    double entriesBefore = cluster.entriesApplied();
    long begun = System.nanoTime();
    try (SyscallFile file = SyscallFile.open(path)) {
      file.truncate(0);
    }
    double callSeconds = (System.nanoTime() - begun) / 1e9;
    Deadline deadline = Deadline.in(RECLAIM_TIMEOUT);
    BlockUsageTotals now = cluster.space();
    while (now.used() > before || now.quarantined() > 0) {
      if (deadline.hasPassed()) {
        findings.leaked(now.used() - before + now.quarantined(), "after the truncate: " + now);
        break;
      }
      ProcessExitWaiter.pause(POLL_MILLIS);
      now = cluster.space();
    }
    TruncateMeasurement result =
        new TruncateMeasurement(
            (System.nanoTime() - begun) / 1e9,
            callSeconds,
            cluster.entriesApplied() - entriesBefore,
            written.used() - before);
    checks.fsck("after the truncate");
    Files.delete(path);
    findings.log(
        "truncate of %d GiB with %d blocks: %.2f s for the call, %.1f s until all was free, %.0f entries"
            .formatted(
                options.sparseGib(),
                result.blocks(),
                result.callSeconds(),
                result.seconds(),
                result.entries()));
    return result;
  }

  private static void write(SyscallFile file, byte[] bytes, long offset) throws IOException {
    Deadline deadline = Deadline.in(RECLAIM_TIMEOUT);
    while (true) {
      try {
        if (file.write(bytes, offset) == bytes.length) {
          return;
        }
      } catch (SystemCallException e) {
        if (e.errno() != Errno.ENOSPC) {
          throw e;
        }
      }
      if (deadline.hasPassed()) {
        throw new IOException("the volume is too small: use a larger --volume-mib");
      }
      ProcessExitWaiter.pause(POLL_MILLIS);
    }
  }
}
