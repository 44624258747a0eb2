package io.curvefs.e2e.volume.crash;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Results of the crash test, as text or JSON.
 *
 * <p>{@code leaked_blocks} and {@code double_allocated_blocks} are the most blocks that one check
 * found used without an owner, or with two owners or owned but free. {@code wrong_bytes} is data
 * that differed from the model; a missing or unexpected file counts as at least one byte. {@code
 * unsound_checks} counts the runs of fsck that reported a problem, and {@code
 * free_blocks_when_full} is the most blocks that were free when no file could grow. The run fails
 * if any of these is not 0, or if {@code backing_freed_bytes} is less than half of {@code
 * deleted_bytes}.
 *
 * <p>A check follows each of the {@code kills}, and {@code fault_points} counts those at each
 * {@code CrashPoint}. {@code truncate_call_seconds} is the time until the truncation of the sparse
 * file returned. {@code truncate_seconds}, which includes the quarantine, and {@code
 * truncate_entries} are the time and the Raft entries until its blocks were free. The other keys
 * count operations or repeat the parameters.
 */
public record CrashTestReport(
    CrashTestOptions options,
    CrashTestCounters findings,
    SparseTruncateScenario.TruncateMeasurement truncate,
    double seconds) {
  /**
   * Returns whether blocks were leaked or allocated twice, data was wrong, or fsck reported another
   * problem.
   */
  public boolean hasErrors() {
    return findings.hasErrors();
  }

  /** The JSON output. Its keys are stable; the class comment explains them. */
  public Map<String, Object> values() {
    Map<String, Object> values = new LinkedHashMap<>();
    values.put("leaked_blocks", findings.leakedBlocks.get());
    values.put("double_allocated_blocks", findings.doublyAllocatedBlocks.get());
    values.put("wrong_bytes", findings.wrongBytes.get());
    values.put("kills", findings.kills());
    values.put("metaserver_kills", findings.serverKills.get());
    values.put("client_kills", findings.clientKills.get());
    values.put("fault_point_kills", findings.deathsAt().values().stream().mapToLong(n -> n).sum());
    values.put("fault_points", findings.deathsAt());
    values.put("checks", findings.checks.get());
    values.put("unsound_checks", findings.failedChecks.get());
    values.put("fill_rounds", findings.fillRounds.get());
    values.put("extents_by_turnover", findings.extentsByTurnover);
    values.put("free_blocks_when_full", findings.freeBlocksWhenFull.get());
    values.put("deleted_bytes", findings.filesBytesFreed.get());
    values.put("backing_freed_bytes", findings.backingBytesFreed.get());
    values.put("changes", findings.changes.get());
    values.put("punches", findings.punches.get());
    values.put("failed_calls", findings.failedCalls.get());
    values.put("files_verified", findings.verified.get());
    values.put("defrags", findings.defrags.get());
    values.put("defrag_kills", findings.defragKills.get());
    values.put("defragmented_files", findings.filesMoved.get());
    values.put("sparse_bytes", (long) options.sparseGib() << 30);
    values.put("truncate_seconds", truncate.seconds());
    values.put("truncate_call_seconds", truncate.callSeconds());
    values.put("truncate_entries", truncate.entries());
    values.put("truncate_blocks", truncate.blocks());
    values.put("quarantine_seconds", CrashTestCluster.QUARANTINE_SECONDS);
    values.put("volume_bytes", (long) options.volumeMib() << 20);
    values.put("seconds", seconds);
    values.put("seed", options.seed());
    return values;
  }

  public String text() {
    StringBuilder text = new StringBuilder();
    values().forEach((key, value) -> text.append("%-26s %s%n".formatted(key, value)));
    return text.append(hasErrors() ? "WRONG: see above\n" : "nothing is wrong\n").toString();
  }
}
