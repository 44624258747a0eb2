package io.curvefs.admin.volume;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.volume.defrag.DefragResult;
import io.curvefs.cli.volume.defrag.DefragResult.DefragOutcome;
import io.curvefs.cli.volume.defrag.FragmentationTotals;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** Collects and prints the findings and results of a defragmentation. Not thread-safe. */
public final class DefragReport {
  /** Maximum number of files listed on standard error; the JSON output lists more. */
  private static final int NAMED_MAX = 20;

  private static final int JSON_NAMES_MAX = 10_000;
  private static final double NANOS = 1e9;

  private final String fileSystem;
  private final FragmentationTotals before;
  private final long began = System.nanoTime();
  private @Nullable FragmentationTotals after;
  private long nanos;
  private long bytesCopied;
  private long moved;
  private long skipped;
  private long failed;
  private final Map<String, Long> reasons = new TreeMap<>();
  private final List<DefragResult> named = new ArrayList<>();

  public DefragReport(String fileSystem, FragmentationTotals before) {
    this.fileSystem = fileSystem;
    this.before = before;
  }

  public FragmentationTotals before() {
    return before;
  }

  public void copied(long bytes) {
    bytesCopied += bytes;
  }

  public void ended(DefragResult end) {
    switch (end.kind()) {
      case MOVED -> moved++;
      case SKIPPED -> {
        skipped++;
        reasons.merge(end.reason(), 1L, Long::sum);
      }
      case FAILED -> failed++;
    }
    if (end.kind() != DefragOutcome.MOVED && named.size() < JSON_NAMES_MAX) {
      named.add(end);
    }
  }

  public void ended(FragmentationTotals now) {
    after = now;
    nanos = System.nanoTime() - began;
  }

  /**
   * Formats the progress, for example {@code 3 of 12 fragmented files, 1.2 MiB of 4.0 MiB, 90
   * MiB/s, 3 s left}.
   */
  public String progress() {
    return "%s of %s fragmented files, %s of %s, %s"
        .formatted(
            filesProcessed(),
            before.fragmentedFiles(),
            ByteSize.text(bytesCopied),
            ByteSize.text(before.bytesToMove()),
            rate());
  }

  public long bytesCopied() {
    return bytesCopied;
  }

  public long filesProcessed() {
    return moved + skipped + failed;
  }

  /** Formats the transfer rate and the estimated time remaining. */
  public String rate() {
    double seconds = Math.max(1, System.nanoTime() - began) / NANOS;
    double rate = bytesCopied / seconds;
    long left = Math.max(0, before.bytesToMove() - bytesCopied);
    String more = failed == 0 ? "" : ", " + failed + " failed";
    return rate == 0
        ? "0 B/s" + more
        : "%s/s, %s left%s"
            .formatted(
                ByteSize.text(rate), DurationFormat.formatRunTime((long) (left / rate)), more);
  }

  /**
   * Formats totals, for example {@code 12 files, 3 of them fragmented; 40 extents, 80.0 per GiB}.
   */
  public static String text(FragmentationTotals totals) {
    return "%d files, %d of them fragmented; %s in %d extents, %.1f per GiB; %s to be moved"
        .formatted(
            totals.files(),
            totals.fragmentedFiles(),
            ByteSize.text(totals.bytes()),
            totals.extents(),
            totals.extentsPerGib(),
            ByteSize.text(totals.bytesToMove()));
  }

  public void print(boolean asJson) {
    if (asJson) {
      JsonOutput.print(json());
      return;
    }
    FragmentationTotals now = after;
    if (now == null) {
      System.out.println(text(before));
      return;
    }
    System.out.printf(
        "moved %d files, skipped %d, failed %d; %s copied in %s%n",
        moved,
        skipped,
        failed,
        ByteSize.text(bytesCopied),
        DurationFormat.formatRunTime((long) (nanos / NANOS)));
    reasons.forEach((reason, files) -> System.out.printf("skipped %d: %s%n", files, reason));
    System.out.println("before: " + text(before));
    System.out.println("after:  " + text(now));
    for (DefragResult end : named.subList(0, Math.min(NAMED_MAX, named.size()))) {
      String what = end.kind() == DefragOutcome.FAILED ? "failed: " : "skipped: ";
      System.err.println(what + TerminalEscaper.escape(end.path()) + ": " + end.reason());
    }
    if (skipped + failed > NAMED_MAX) {
      System.err.println(
          "... and " + (skipped + failed - NAMED_MAX) + " more: --json lists up to 10,000");
    }
  }

  private JsonObject json() {
    JsonObject values = new JsonObject();
    values.put("file_system", fileSystem);
    values.put("before", json(before));
    FragmentationTotals now = after;
    if (now != null) {
      values.put("after", json(now));
      values.put("files_moved", moved);
      values.put("files_skipped", skipped);
      values.put("files_failed", failed);
      values.put("copied_bytes", bytesCopied);
      values.put("seconds", nanos / NANOS);
      values.put("skipped_for", reasons);
      values.put("skipped", names(DefragOutcome.SKIPPED));
      values.put("failed", names(DefragOutcome.FAILED));
    }
    return values;
  }

  private static JsonObject json(FragmentationTotals totals) {
    return new JsonObject()
        .with("files", totals.files())
        .with("fragmented_files", totals.fragmentedFiles())
        .with("extents", totals.extents())
        .with("bytes", totals.bytes())
        .with("extents_per_gib", totals.extentsPerGib())
        .with("to_move_bytes", totals.bytesToMove());
  }

  private List<Map<String, String>> names(DefragOutcome kind) {
    return named.stream()
        .filter(end -> end.kind() == kind)
        .map(end -> Map.of("path", end.path(), "reason", end.reason()))
        .toList();
  }

  public int exitStatus() {
    return failed == 0 ? 0 : 1;
  }
}
