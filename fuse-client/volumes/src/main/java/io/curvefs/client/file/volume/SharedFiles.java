package io.curvefs.client.file.volume;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.id.InodeId;
import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * The files in which this mount has recently met another writer. It does not ask to be their sole
 * writer, which would cost a log entry for each block that the other has replaced. Thread-safe.
 */
final class SharedFiles {
  private static final Duration KEPT = Duration.ofSeconds(10);

  private final Cache<InodeId, Boolean> files;

  SharedFiles(LongSupplier nanoTime) {
    this.files =
        Caffeine.newBuilder()
            .ticker(nanoTime::getAsLong)
            .expireAfterWrite(KEPT)
            .executor(Runnable::run)
            .build();
  }

  void add(InodeId inode) {
    files.put(inode, true);
  }

  boolean contains(InodeId inode) {
    return files.getIfPresent(inode) != null;
  }
}
