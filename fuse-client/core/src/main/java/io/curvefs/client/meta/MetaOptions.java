package io.curvefs.client.meta;

import io.curvefs.runtime.auth.TokenSource;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Options for metadata requests and caching. {@link MetadataCachePolicy} says what their
 * combinations mean.
 *
 * @param attributeTimeout how long attributes may be served from the cache
 * @param entryTimeout how long a directory entry may be served from the cache
 * @param negativeTimeout how long the absence of a name may be served from the cache
 * @param openCache how long read-only opens may use a file's cached metadata; if zero, each open
 *     revalidates it, which gives close-to-open consistency
 * @param operationMax the timeout of one metadata operation, including leader elections
 * @param knownFiles the number of files that stay cached, at up to 200 bytes of heap each
 * @param leases whether leased metadata is served from the cache regardless of its age
 * @param tokens the tokens for a cluster with authentication enabled; null to use the current
 *     user's
 */
public record MetaOptions(
    Duration attributeTimeout,
    Duration entryTimeout,
    Duration negativeTimeout,
    Duration openCache,
    Duration operationMax,
    int knownFiles,
    boolean leases,
    @Nullable TokenSource tokens) {
  public static final int KNOWN_FILES = 400_000;

  public static final MetaOptions DEFAULTS =
      new MetaOptions(
          Duration.ofSeconds(1),
          Duration.ofSeconds(1),
          Duration.ZERO,
          Duration.ZERO,
          Duration.ofSeconds(60));

  /**
   * Creates options with the default cache size and without leases, for clients that rarely read
   * the same metadata twice.
   */
  public MetaOptions(
      Duration attributeTimeout,
      Duration entryTimeout,
      Duration negativeTimeout,
      Duration openCache,
      Duration operationMax) {
    this(
        attributeTimeout,
        entryTimeout,
        negativeTimeout,
        openCache,
        operationMax,
        KNOWN_FILES,
        false,
        null);
  }

  /** Returns {@link #tokens}, or else the current user's. */
  public TokenSource tokensOrDefault() {
    return tokens != null ? tokens : TokenSource.of(null);
  }

  public MetaOptions with(TokenSource others) {
    return new MetaOptions(
        attributeTimeout,
        entryTimeout,
        negativeTimeout,
        openCache,
        operationMax,
        knownFiles,
        leases,
        others);
  }

  public MetaOptions withKnownFiles(int files) {
    return new MetaOptions(
        attributeTimeout,
        entryTimeout,
        negativeTimeout,
        openCache,
        operationMax,
        files,
        leases,
        tokens);
  }

  public MetaOptions {
    if (attributeTimeout.isNegative()
        || entryTimeout.isNegative()
        || negativeTimeout.isNegative()
        || openCache.isNegative()) {
      throw new IllegalArgumentException("timeouts must not be negative");
    }
    if (knownFiles < 1) {
      throw new IllegalArgumentException("known_files must be at least 1, not " + knownFiles);
    }
    if (operationMax.toMillis() < 1000) {
      throw new IllegalArgumentException("meta_timeout must be at least 1 second");
    }
  }
}
