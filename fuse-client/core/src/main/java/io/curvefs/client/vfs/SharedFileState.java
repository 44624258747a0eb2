package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.PendingContent;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.state.FileHandleRecord;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/** The shared state of one file's handles. Its stripe is that in {@link OpenFiles}. */
final class SharedFileState {
  final FileIo data;
  int handles;

  /** Handles that have written to the file. */
  final Set<FileHandle> writers = ConcurrentHashMap.newKeySet();

  /** The records of the handles that may be mapped for writing. */
  final Set<FileHandleRecord> mappable = ConcurrentHashMap.newKeySet();

  /**
   * Generation of the file most recently opened with this inode id; see {@link
   * Attributes#generation}.
   */
  volatile int generation;

  /** Held shared by writes, and exclusively while holes are filled with zeros. */
  final ReadWriteLock writing = new ReentrantReadWriteLock();

  /** Null until the file is opened for writing. Set under the lock of its stripe. */
  volatile @Nullable DirtyFileRecord dirty;

  /** See {@link ControlXattrs#SHARE_IMPORTED}. A new worker forgets it, and copies the data. */
  volatile boolean sharesImportedData;

  /** The pending extents that readers last used. Each read revalidates them. */
  volatile @Nullable PendingContent pendingContent;

  final ReadProgressTracker.FileProgress progress;
  final OpenWriters programs;

  SharedFileState(FileIo data, ReadProgressTracker.FileProgress progress, OpenWriters programs) {
    this.programs = programs;
    this.progress = progress;
    this.data = data;
  }
}
