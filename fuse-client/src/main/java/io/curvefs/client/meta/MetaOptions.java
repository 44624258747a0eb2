package io.curvefs.client.meta;

import io.curvefs.access.TokenSource;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * How metadata is asked for and kept.
 *
 * @param attributeTimeout how long attributes may be answered from memory
 * @param entryTimeout how long a name may be
 * @param negativeTimeout how long the absence of a name may be
 * @param openCache how long what a metaserver said of a file may be used by opens for reading;
 *     zero: each open asks, so that it sees what others closed before
 * @param operationMax how long one operation may wait for the metaservers, elections included
 * @param knownFiles how many files may be known at the same time; about 1 KiB of heap each
 * @param leases whether what metaservers let this client rely on is answered from memory, however
 *     old it is
 * @param tokens of a closed cluster; null: those of this user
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

  private static final Duration LONG = Duration.ofSeconds(10);

  public static final MetaOptions DEFAULTS =
      new MetaOptions(
          Duration.ofSeconds(1),
          Duration.ofSeconds(1),
          Duration.ZERO,
          Duration.ZERO,
          Duration.ofSeconds(60));

  /** As many known files as by default, and no leases: few ask for the same twice. */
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

  /**
   * Whether an open validates the directories and symbolic links on its path, and not only the
   * file's own name. Without leases that would cost a request for each of them, and long timeouts
   * declare that the tree does not change.
   */
  public boolean validatesWholePaths() {
    boolean longTimeouts =
        attributeTimeout.compareTo(LONG) >= 0 && entryTimeout.compareTo(LONG) >= 0;
    return leases && openCache.isZero() && !longTimeouts;
  }

  /** Whether answers are still good when somebody comes to need them, leased or not. */
  boolean keepsAnswers() {
    return attributeTimeout.compareTo(LONG) >= 0
        && entryTimeout.compareTo(LONG) >= 0
        && openCache.compareTo(LONG) >= 0;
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
