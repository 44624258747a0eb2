package io.curvefs.client.pagecache;

import io.curvefs.client.file.FileAttributeView;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.error.ErrorCodeException;
import org.jspecify.annotations.Nullable;

/**
 * Represents one open of a file. Other packages access the file's {@link CachedFile} only through
 * this class.
 */
public final class CachedHandle {
  private final CachedFile file;

  /** The data version and the length at the open. Both are 0 for an inherited handle. */
  final long openedVersion;

  final long openedLength;

  /**
   * The record that preserves the handle across restarts of the worker. It is null for a handle
   * that the mount process has opened for itself, and once the release has begun.
   */
  volatile @Nullable FileHandleRecord saved;

  /** Whether a request has shown that the kernel got the reply to the open. */
  volatile boolean isUsed;

  /** Whether the version may have been outdated at the open; see {@link StaleReadGuard}. */
  volatile boolean isUnverified;

  CachedHandle(
      CachedFile file, long openedVersion, long openedLength, @Nullable FileHandleRecord saved) {
    this.openedVersion = openedVersion;
    this.openedLength = openedLength;
    this.saved = saved;
    this.file = file;
  }

  CachedFile file() {
    return file;
  }

  public long openedVersion() {
    return openedVersion;
  }

  public boolean isAt(Attributes now) {
    return now.dataVersion() == openedVersion;
  }

  /**
   * Returns whether this handle must not read the given version: its open was not revalidated, and
   * the file now has a different data version. Null stands for a version that differs from any
   * other.
   */
  public boolean isOutdatedBy(@Nullable Attributes now) {
    return isUnverified && (now == null || !isAt(now));
  }

  boolean isWritable() {
    FileHandleRecord record = saved;
    return record != null && record.isWritable();
  }

  /** Stops updating the handle's saved record. It must be called before that record is removed. */
  public void beforeRelease() {
    synchronized (file) {
      saved = null;
    }
  }

  public boolean isMappable() {
    return file.isMappable(this);
  }

  public MappedWriteCommitter mappedWrites() {
    return file.mappedWrites();
  }

  /** Whether a read through the page cache would fail at the end of the file, after lost writes. */
  public boolean hasStaleLength(FileAttributeView.AttributeSource actual)
      throws ErrorCodeException {
    return file.wouldPad(0) && file.wouldPad(actual.get().length());
  }

  /** Records that the kernel has not received the handle, so that no use of it counts. */
  public void onUndelivered() {
    isUsed = true;
  }

  public void beginPassthrough() {
    file.beginPassthrough(this);
  }

  /** Records that the open was revalidated, which also verifies earlier ones of its version. */
  public void onVerified() {
    file.onVerified(openedVersion);
  }

  /** See {@link CachedFile#onUnverified}. */
  public void onUnverified() {
    file.onUnverified(this);
  }
}
