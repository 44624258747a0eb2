package io.curvefs.bench.epochs;

import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** The tier that serves an epoch's reads, and the baseline that it is compared with. */
enum EpochCacheScenario {
  COLD("cold: nothing cached", null, ""),
  S3_ALONE("the S3 client alone", null, ""),
  WARMUP_AHEAD("cold, a warmup runs ahead", S3_ALONE, "ratio"),
  SECOND_HOST("second host's first: memcached", COLD, "speedup"),
  LOCAL_DISK("local directory: disk", null, ""),
  WARM_DISK("warm: disk cache", LOCAL_DISK, "ratio"),
  LOCAL_PAGE_CACHE("local directory: page cache", null, ""),
  WARM_PAGE_CACHE("warm: page cache", LOCAL_PAGE_CACHE, "ratio");

  private final String title;
  private final @Nullable EpochCacheScenario baseline;
  private final String ratioName;

  EpochCacheScenario(String title, @Nullable EpochCacheScenario baseline, String ratioName) {

    this.title = title;
    this.baseline = baseline;
    this.ratioName = ratioName;
  }

  /** Returns the name used in JSON keys. */
  String key() {
    return name().toLowerCase(Locale.ROOT);
  }

  String title() {
    return title;
  }

  /** Returns the baseline that this source's throughput is divided by, or null. */
  @Nullable EpochCacheScenario baseline() {
    return baseline;
  }

  /** Returns the JSON key of the ratio to the baseline. */
  String ratioKey() {
    return key() + "_" + ratioName;
  }
}
