package io.curvefs.client.control.warmup;

import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonValue;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * A snapshot of a warmup job. Its counters may be read at slightly different times.
 *
 * @param createdSeconds the submission time, in seconds since the epoch
 * @param endedSeconds the end time, or 0 if the job has not ended
 * @param runningMillis the time spent transferring blocks since the mount started or the job
 *     resumed
 * @param filesTotal the number of files in the tree, counted before the transfer started
 * @param bytesTotal the total size of those files
 * @param filesCached the number of files cached or, for a check or eviction, examined
 * @param bytesDone the size of the blocks that are now in their target tiers
 * @param bytesMoved the bytes that had to be transferred
 * @param message why the job was rejected or failed, what it is waiting for, or its warnings;
 *     otherwise empty
 * @param tiers the per-tier results; a warmup has them once it is done, unless it is ordered
 */
public record WarmupJobStatus(
    int id,
    WarmupJobRequest request,
    WarmupJobState state,
    long createdSeconds,
    long endedSeconds,
    long runningMillis,
    long filesTotal,
    long bytesTotal,
    long filesCached,
    long bytesDone,
    long bytesMoved,
    long filesFailed,
    long filesSkipped,
    String message,
    List<WarmupTierUsage> tiers) {
  public WarmupJobStatus {
    tiers = List.copyOf(tiers);
  }

  public WarmupJobStatus withRequest(WarmupJobRequest other) {
    return new WarmupJobStatus(
        id,
        other,
        state,
        createdSeconds,
        endedSeconds,
        runningMillis,
        filesTotal,
        bytesTotal,
        filesCached,
        bytesDone,
        bytesMoved,
        filesFailed,
        filesSkipped,
        message,
        tiers);
  }

  /** Whether the job has pinned anything. */
  public boolean pins() {
    return request.pin() && bytesDone > 0;
  }

  /** Returns the number of files whose outcome is known. */
  public long filesEnded() {
    return filesCached + filesFailed + filesSkipped;
  }

  /** Returns the number of finished files, capped at the total, which counts only regular files. */
  public long filesEndedOfTotal() {
    return Math.min(filesTotal, filesEnded());
  }

  /** Returns the form in which the status is sent and saved. */
  @JsonValue
  Map<String, Object> toJson() {
    Map<String, Object> json = new LinkedHashMap<>();
    json.put("id", id);
    json.put("request", request.toJson());
    json.put("state", state.name());
    json.put("createdSeconds", createdSeconds);
    json.put("endedSeconds", endedSeconds);
    json.put("runningMillis", runningMillis);
    json.put("filesTotal", filesTotal);
    json.put("bytesTotal", bytesTotal);
    json.put("filesCached", filesCached);
    json.put("bytesDone", bytesDone);
    json.put("bytesMoved", bytesMoved);
    json.put("filesFailed", filesFailed);
    json.put("filesSkipped", filesSkipped);
    json.put("message", message);
    json.put("tiers", tiers.stream().map(WarmupTierUsage::toJson).toList());
    return json;
  }

  @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
  static WarmupJobStatus fromJson(Map<?, ?> values) {
    JsonFields json = new JsonFields(values);
    return new WarmupJobStatus(
        json.intValue("id"),
        WarmupJobRequest.fromJson(json.object("request").values()),
        json.constant("state", WarmupJobState.class),
        json.longValue("createdSeconds"),
        json.longValue("endedSeconds"),
        json.longValue("runningMillis"),
        json.longValue("filesTotal"),
        json.longValue("bytesTotal"),
        json.longValue("filesCached"),
        json.longValue("bytesDone"),
        json.longValue("bytesMoved"),
        json.longValue("filesFailed"),
        json.longValue("filesSkipped"),
        json.text("message"),
        json.objects("tiers").stream().map(WarmupTierUsage::fromJson).toList());
  }
}
