package io.curvefs.client.file.prefetch;

import io.curvefs.id.InodeId;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/**
 * Detects consecutive reads of files in one directory, which are rare in a shuffled dataset with
 * many directories. Lock-free, because every lookup and first read passes here; a race only loses
 * or repeats a hint.
 */
final class DirectoryRunDetector {
  static final int RUN_FILES = 8;
  private static final int NAMES = 4096;

  record Run(InodeId directory, List<InodeId> files) {}

  private record Name(InodeId directory, InodeId inode) {}

  /** A direct-mapped cache of the latest names. */
  private final AtomicReferenceArray<@Nullable Name> names = new AtomicReferenceArray<>(NAMES);

  private volatile @Nullable Run current;

  void onName(InodeId directory, InodeId inode) {
    names.lazySet(slot(inode), new Name(directory, inode));
  }

  @Nullable InodeId directoryOf(InodeId inode) {
    Name name = names.get(slot(inode));
    return name != null && name.inode.equals(inode) ? name.directory : null;
  }

  /** Returns the run that this read completes, if any. */
  @Nullable Run onRead(InodeId inode) {
    InodeId directory = directoryOf(inode);
    Run previous = current;
    if (directory == null) {
      current = null;
      return null;
    }
    List<InodeId> files = new ArrayList<>(RUN_FILES);
    if (previous != null && previous.directory.equals(directory)) {
      files.addAll(previous.files);
    }
    if (!files.contains(inode)) {
      files.add(inode);
    }
    Run run = new Run(directory, files);
    boolean isComplete = files.size() == RUN_FILES;
    current = isComplete ? null : run;
    return isComplete ? run : null;
  }

  private static int slot(InodeId inode) {
    return Long.hashCode(inode.value()) & (NAMES - 1);
  }
}
