package io.curvefs.client.vfs;

import io.curvefs.client.file.FileWriters;
import io.curvefs.id.InodeId;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/**
 * The writable handles of one file that a program still has. The kernel's release is the evidence
 * that none has a handle any more, because descriptors are inherited and duplicated. Thread-safe.
 */
final class OpenWriters implements FileWriters {
  /** The thread that has last written through each handle; 0 if it is unknown. */
  final Map<Long, Integer> threads = new ConcurrentHashMap<>();

  private final IntPredicate isKilled;
  private final Function<InodeId, @Nullable String> paths;

  OpenWriters(IntPredicate isKilled, Function<InodeId, @Nullable String> paths) {
    this.isKilled = isKilled;
    this.paths = paths;
  }

  @Override
  public boolean areDead(boolean hasLostSession) {
    return threads.isEmpty()
        || (hasLostSession && threads.values().stream().allMatch(isKilled::test));
  }

  @Override
  public String describe(InodeId file) {
    String path = paths.apply(file);
    return path == null ? FileWriters.super.describe(file) : path + " (inode " + file + ")";
  }
}
