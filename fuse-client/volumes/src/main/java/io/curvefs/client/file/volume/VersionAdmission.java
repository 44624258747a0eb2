package io.curvefs.client.file.volume;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.file.cached.VolumeFileVersion;
import java.util.function.LongSupplier;

/**
 * Decides whether reads store a file's data version in the caches. Every change outdates all cached
 * blocks of a file, so a file must have been unchanged for a while, and for longer after each
 * cached version that became outdated. Close-to-open consistency does not depend on the clock.
 * Thread-safe.
 */
final class VersionAdmission {
  /**
   * Longer than an {@linkplain OverwriteAnnouncer overwrite in progress} leaves a version current.
   */
  private static final long QUIET_SECONDS_MIN = 10;

  private static final long QUIET_SECONDS_MAX = 3600;
  private static final int BACKOFF_FACTOR = 8;
  private static final int FILES_MAX = 16_384;

  private final LongSupplier epochSeconds;

  /** Only files that changed recently, so that an epoch over a dataset displaces none. */
  private final Cache<Long, Admitted> history =
      Caffeine.newBuilder().maximumSize(FILES_MAX).executor(Runnable::run).build();

  private record Admitted(long dataVersion, long nextQuietSeconds) {}

  VersionAdmission(LongSupplier epochSeconds) {
    this.epochSeconds = epochSeconds;
  }

  boolean admits(VolumeFileVersion file, long ctimeSeconds) {
    long age = Math.abs(epochSeconds.getAsLong() - ctimeSeconds);
    if (age >= QUIET_SECONDS_MAX) {
      return true;
    }
    Admitted last = history.getIfPresent(file.inode());
    if (last != null && last.dataVersion == file.dataVersion()) {
      return true;
    }
    long quiet = last == null ? QUIET_SECONDS_MIN : last.nextQuietSeconds;
    if (age < quiet) {
      return false;
    }
    history.put(file.inode(), new Admitted(file.dataVersion(), quiet * BACKOFF_FACTOR));
    return true;
  }
}
