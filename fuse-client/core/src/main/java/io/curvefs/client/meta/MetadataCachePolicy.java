package io.curvefs.client.meta;

import java.time.Duration;

/** What a mount's options allow its metadata cache to do. Immutable. */
public final class MetadataCachePolicy {
  private static final Duration LONG_TIMEOUT = Duration.ofSeconds(10);

  /**
   * What a mount serves without a lease, and so possibly stale, besides attributes and absent
   * names. Each mode includes the ones before it.
   */
  enum Mode {
    /** Nothing. This is the default of a mount. */
    CURRENT_NAMES,

    /**
     * The names of everything but regular files, for {@code entry_timeout}. Either the mount has no
     * leases, so that each name on a path would cost a request, or its {@code attr_timeout} and
     * {@code entry_timeout} are both long, which declares that the tree does not change.
     */
    CACHED_PATHS,

    /**
     * Opens for reading and the names of regular files, for {@code open_cache}. Both are part of
     * close-to-open consistency, so no other option lets them be stale.
     */
    CACHED_OPENS,

    /**
     * Prefetched metadata: {@code attr_timeout}, {@code entry_timeout} and {@code open_cache} are
     * all so long that it stays valid until it is used. The option {@code immutable} selects this.
     */
    STATIC_DATASET
  }

  private final Mode mode;
  private final boolean usesLeases;
  private final Duration fileNameTimeout;
  private final Duration otherNameTimeout;

  public MetadataCachePolicy(MetaOptions options) {
    Duration entry = options.entryTimeout();
    this.mode = modeOf(options);
    this.usesLeases = options.leases();
    this.fileNameTimeout = options.openCache().compareTo(entry) < 0 ? options.openCache() : entry;
    this.otherNameTimeout = mode == Mode.CURRENT_NAMES ? Duration.ZERO : entry;
  }

  private static Mode modeOf(MetaOptions options) {
    boolean isTreeStatic = isLong(options.attributeTimeout()) && isLong(options.entryTimeout());
    if (options.openCache().isZero()) {
      return options.leases() && !isTreeStatic ? Mode.CURRENT_NAMES : Mode.CACHED_PATHS;
    }
    return isTreeStatic && isLong(options.openCache()) ? Mode.STATIC_DATASET : Mode.CACHED_OPENS;
  }

  private static boolean isLong(Duration timeout) {
    return timeout.compareTo(LONG_TIMEOUT) >= 0;
  }

  Mode mode() {
    return mode;
  }

  /** Returns how long a name may be resolved from a cache without a lease. */
  public Duration unleasedNameTimeout(boolean isRegularFile) {
    return isRegularFile ? fileNameTimeout : otherNameTimeout;
  }

  /**
   * Whether no name is resolved from a cache without a lease. With an {@code entry_timeout} of
   * zero, that holds in every mode.
   */
  public boolean areNamesCurrent() {
    return otherNameTimeout.isZero();
  }

  /** Whether an open for reading may use cached metadata that no lease covers. */
  public boolean cachesUnleasedOpens() {
    return mode == Mode.CACHED_OPENS || mode == Mode.STATIC_DATASET;
  }

  /** Whether open files follow other mounts' writes. The notices arrive with the lease polls. */
  public boolean watchesOpenFiles() {
    return usesLeases && !cachesUnleasedOpens();
  }

  /** Whether any open can be served from the cache. */
  public boolean cachesOpens() {
    return usesLeases || cachesUnleasedOpens();
  }

  /** Whether prefetched metadata stays valid until it is used, even if no lease covers it. */
  public boolean prefetchesUnleased() {
    return mode == Mode.STATIC_DATASET;
  }

  /** Whether any response can stay valid long enough to make prefetching worthwhile. */
  public boolean prefetches() {
    return usesLeases || prefetchesUnleased();
  }
}
