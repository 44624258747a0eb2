package io.curvefs.client.tree.clone;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The copies of files that have several names. A file is forgotten once all its names were seen.
 * Thread-safe.
 */
final class HardLinkTable {
  private static final int FILE_BYTES = 160;

  @GuardedBy("this")
  private final Map<Long, LinkedFile> files = new HashMap<>();

  /** A source file whose first name is cloned, and whose other names are linked to that copy. */
  static final class LinkedFile {
    /** Completes with null if the file could not be cloned. */
    final CompletableFuture<@Nullable InodeId> copy = new CompletableFuture<>();

    private int namesSeen;
  }

  /**
   * One name of a file.
   *
   * @param isFirst whether the claimant must clone the file and complete its {@code copy}
   */
  record LinkClaim(LinkedFile file, boolean isFirst) {}

  synchronized LinkClaim claim(Inode source, TreeJobContext job) {
    LinkedFile file = files.computeIfAbsent(source.getId(), id -> new LinkedFile());
    if (file.namesSeen == 0) {
      job.hold(FILE_BYTES);
    }
    if (++file.namesSeen >= source.getNlink()) {
      files.remove(source.getId());
      job.release(FILE_BYTES);
    }
    return new LinkClaim(file, file.namesSeen == 1);
  }
}
