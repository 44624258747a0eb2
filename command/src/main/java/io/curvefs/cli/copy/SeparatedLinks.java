package io.curvefs.cli.copy;

import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.local.FileStatus.InodeKey;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Finds separate files of a source directory that are hard links of one file in its copy, where a
 * write to one would change the other. Thread-safe.
 */
final class SeparatedLinks {
  /** About 20 MiB. */
  private static final int FILES_MAX = 250_000;

  /** The copies that have more links than their source. */
  private final Set<InodeKey> seen = new HashSet<>();

  /** Whether the copy of an entry is also that of another file, which an earlier call passed. */
  boolean sharesCopy(CopyEntry entry, @Nullable Inode existing, @Nullable Path copy) {
    if (existing == null
        || copy == null
        || entry.hasHardLink()
        || existing.getNlink() <= Math.max(1, entry.getInode().getNlink())) {
      return false;
    }
    try {
      FileStatus status = FileStatus.of(copy);
      return !status.isDirectory() && isRepeated(status.key());
    } catch (IOException e) {
      return false; // whoever uses the copy reports it
    }
  }

  private synchronized boolean isRepeated(InodeKey key) {
    return seen.size() < FILES_MAX ? !seen.add(key) : seen.contains(key);
  }
}
