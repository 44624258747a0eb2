package io.curvefs.client.file;

import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Provides access to the data of all files of a mount. Thread-safe. */
public interface FileIoProvider extends AutoCloseable {
  /** Opens a file's data. All openers share one instance, and each must close it. */
  FileIo open(InodeId inode);

  /** Returns the file's instance if it is open or has uncommitted data; otherwise null. */
  @Nullable FileIo find(InodeId inode);

  /**
   * Releases one {@link #open}. Unflushed data is discarded on the last close only, because other
   * openers may still be writing.
   */
  void close(FileIo file);

  /**
   * Returns the prefetcher that fetches small files before they are opened. It must be notified of
   * listings and opens.
   */
  SiblingReadAhead siblings();

  /**
   * Makes the data of every file durable.
   *
   * @return the error message of each file that could not be written
   */
  Map<InodeId, String> flushAll();

  /**
   * Like {@link #flushAll}, when the mount ends. The next mount would drop the unacknowledged
   * appends of open files as {@linkplain FileWriters late data}, so this records in the journal
   * that they are to be kept. If the metaservers respond, it also marks them as a close would, so
   * that no other host resumes from a length without them. A file with writes at offsets stays
   * unmarked, because half of a save must not overwrite a newer one.
   */
  default Map<InodeId, String> flushForUnmount() {
    return flushAll();
  }

  /** Waits until all durable data is committed. Without write-back it already is. */
  default void awaitVisible() throws IOException {}

  /** Returns null on volumes, where blocks are reserved for a file that exists. */
  default @Nullable SliceUploader sliceUploader() {
    return null;
  }

  /** Returns null if this mount can never have a shared cache. */
  default @Nullable PendingManifests manifests() {
    return null;
  }

  default UploadBacklog backlog() {
    return UploadBacklog.NONE;
  }

  /** Call {@link #flushForUnmount} first. */
  @Override
  void close();
}
