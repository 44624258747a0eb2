package io.curvefs.cli.cache;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupSubtree;
import java.time.Instant;
import java.util.Objects;

/**
 * Describes a warmup job in the style of docs/reference/json.md. The components of {@link
 * WarmupJobStatus} cannot serve as the keys, because saved jobs store them under their own names.
 */
final class WarmupJobJson {
  private WarmupJobJson() {}

  static JsonObject of(WarmupJobStatus job) {
    return new JsonObject()
        .with("id", job.id())
        .with("request", of(job.request()))
        .with("state", job.state())
        .with("created", Instant.ofEpochSecond(job.createdSeconds()).toString())
        .withIf(
            job.endedSeconds() != 0, "ended", Instant.ofEpochSecond(job.endedSeconds()).toString())
        .with("running_seconds", job.runningMillis() / 1e3)
        .with("files_total", job.filesTotal())
        .with("total_bytes", job.bytesTotal())
        .with("files_cached", job.filesCached())
        .with("done_bytes", job.bytesDone())
        .with("moved_bytes", job.bytesMoved())
        .with("files_failed", job.filesFailed())
        .with("files_skipped", job.filesSkipped())
        .with("message", job.message())
        .with("tiers", job.tiers());
  }

  private static JsonObject of(WarmupJobRequest request) {
    JsonObject described =
        new JsonObject()
            .with("kind", request.kind())
            .with("title", request.title())
            .with("storage", request.storage())
            .with("threads", request.threads())
            .with("bytes_per_second", request.bytesPerSecond())
            .with("pin", request.pin())
            .with("force", request.force())
            .with("share", request.share())
            .with("window_bytes", request.windowBytes());
    described.put("optional_tier", request.optionalTier());
    described.put("mount_point", request.mountPoint());
    described.values().removeIf(Objects::isNull);
    WarmupSubtree subtree = request.subtree();
    return subtree == null
        ? described
        : described.with(
            "subtree",
            new JsonObject()
                .with("inode", subtree.inode())
                .with("mount_point", subtree.mountPoint()));
  }
}
