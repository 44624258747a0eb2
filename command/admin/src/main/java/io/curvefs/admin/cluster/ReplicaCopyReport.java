package io.curvefs.admin.cluster;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.ReplicaCopy;
import io.curvefs.proto.SnapshotTraffic;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Describes the Raft snapshots that are being copied to metaservers. */
public record ReplicaCopyReport(List<ReplicaCopy> copies) {
  public ReplicaCopyReport {
    copies = List.copyOf(copies);
  }

  /** Returns a number that changes whenever a copy makes progress. */
  public long doneBytes() {
    return copies.stream()
        .map(ReplicaCopy::getProgress)
        .mapToLong(progress -> progress.getReceivedBytes() + progress.getVerifiedBytes())
        .sum();
  }

  /** Returns one line for each copy. */
  public List<String> lines() {
    return copies.stream().map(ReplicaCopyReport::line).toList();
  }

  /** Returns all lines as one, or the given text if nothing is being copied. */
  public String summaryOr(String otherwise) {
    return copies.isEmpty() ? otherwise : String.join("; ", lines());
  }

  private static String line(ReplicaCopy copy) {
    SnapshotTraffic progress = copy.getProgress();
    boolean isVerifying = progress.getVerifiedBytes() > 0;
    Duration left = timeLeft(copy);
    return "server %d has %s %s of %s of group %d%s"
        .formatted(
            copy.getServer(),
            isVerifying ? "verified" : "received",
            ByteSize.text(isVerifying ? progress.getVerifiedBytes() : progress.getReceivedBytes()),
            ByteSize.text(copy.getTotalBytes()),
            copy.getGroup(),
            left == null ? "" : ", about " + DurationFormat.approximate(left) + " left");
  }

  /** Extrapolates the rate so far. Returns null before the first byte and after the last. */
  private static @Nullable Duration timeLeft(ReplicaCopy copy) {
    SnapshotTraffic progress = copy.getProgress();
    double received = (double) progress.getReceivedBytes();
    return received == 0 || received >= copy.getTotalBytes() || progress.getVerifiedBytes() > 0
        ? null
        : Duration.ofMillis((long) (progress.getMillis() * (copy.getTotalBytes() / received - 1)));
  }

  public List<JsonObject> toJson() {
    return copies.stream().map(ReplicaCopyReport::toJson).toList();
  }

  private static JsonObject toJson(ReplicaCopy copy) {
    JsonObject json =
        new JsonObject()
            .with("group", copy.getGroup())
            .with("server", copy.getServer())
            .with("received_bytes", copy.getProgress().getReceivedBytes())
            .with("verified_bytes", copy.getProgress().getVerifiedBytes())
            .with("total_bytes", copy.getTotalBytes());
    Duration left = timeLeft(copy);
    return left == null ? json : json.with("remaining_seconds", left.toSeconds());
  }
}
