package io.curvefs.client.control.warmup;

import io.curvefs.cache.PersistentCacheTier;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;

/**
 * The amount of a job's data that a tier holds, or that was evicted from it.
 *
 * @param files the number of fully cached files; for an eviction, of files with any cached block
 * @param bytes the total size of the blocks
 * @param problem why the counts of a check are incomplete, or the warning of a warmup; else empty
 */
public record WarmupTierUsage(PersistentCacheTier tier, long files, long bytes, String problem) {
  /**
   * Defaults {@code problem} to empty, because a job that an earlier release has saved lacks it.
   */
  public WarmupTierUsage {
    problem = Objects.requireNonNullElse(problem, "");
  }

  Map<String, Object> toJson() {
    Map<String, Object> json = new LinkedHashMap<>();
    json.put("tier", tier.name());
    json.put("files", files);
    json.put("bytes", bytes);
    json.put("problem", problem);
    return json;
  }

  static WarmupTierUsage fromJson(JsonFields json) {
    return new WarmupTierUsage(
        json.constant("tier", PersistentCacheTier.class),
        json.longValue("files"),
        json.longValue("bytes"),
        Objects.requireNonNullElse(json.find("problem", String.class), ""));
  }
}
