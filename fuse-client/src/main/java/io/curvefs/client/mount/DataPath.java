package io.curvefs.client.mount;

import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.tree.compact.CompactionStorage;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The storage back end through which a mount reads and writes file data. */
interface DataPath extends AutoCloseable {
  /**
   * Dirty data of a file that stays open is committed after this time, so that other mounts see the
   * file grow.
   */
  Duration COMMIT_AGE = Duration.ofSeconds(5);

  /** Returns a human-readable description of where the data is stored. */
  String location();

  FileIoProvider fileIoProvider();

  /**
   * Returns one warning line for each unsafe setting and each requested feature that is
   * unavailable.
   */
  default List<String> warnings() {
    return List.of();
  }

  MountCaches caches();

  /** Returns null on volumes. */
  default @Nullable CompactionStorage compactionStorage() {
    return null;
  }

  /** Returns why I/O may be waiting, with the fix. Does not block. */
  Optional<String> waitCause();

  /**
   * Returns why the object store cannot be used, even if no program waits for it. Does not block.
   */
  default Optional<String> storeProblem() {
    return Optional.empty();
  }

  /**
   * Drops the caches.
   *
   * @param memoryOnly whether to drop only the memory tier, so that the next reads come from lower
   *     tiers
   */
  void drop(boolean memoryOnly) throws IOException;

  void register(MeterRegistry registry);

  /** Closes the data path. Call {@link FileIoProvider#flushForUnmount} first. */
  @Override
  void close();

  /** Whether the write-back journal is on a tmpfs or ramfs. */
  default boolean hasVolatileJournal() {
    return false;
  }
}
