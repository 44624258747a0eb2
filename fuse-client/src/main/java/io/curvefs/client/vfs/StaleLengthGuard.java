package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.HashSet;
import java.util.Set;

/**
 * Tracks whether the kernel's length of an open file may still include lost data.
 *
 * <p>The kernel pads a short read into its page cache with zeros up to that length. It corrects the
 * length instead only if no write overlaps the read, and such a write may be invisible here,
 * because it waits for the page that is being read. Short reads into the page cache must therefore
 * fail from the loss until a request shows that the kernel has the right length.
 *
 * <p>The state is saved in the record of each handle, so it survives the worker. Thread-safe.
 */
final class StaleLengthGuard {
  @GuardedBy("this")
  private final Set<FileHandleRecord> handles = new HashSet<>();

  /** The length that the kernel may have because of lost data, or 0. */
  private volatile long staleLength;

  /** Whether the kernel might pad the file with zeros if it ends at this offset. */
  boolean wouldPad(long end) {
    return end < staleLength;
  }

  boolean isActive() {
    return staleLength > 0;
  }

  synchronized void inherit(FileHandleRecord handle) {
    handles.add(handle);
    staleLength = Math.max(staleLength, handle.staleLength());
  }

  /**
   * Adds a handle. The loss has invalidated the kernel's attributes, so the permission check of an
   * open fetches them again. The kernel accepts them if there is no writer that could overlap.
   */
  synchronized void onOpened(FileHandleRecord handle) {
    if (isActive()) {
      if (hasWriter()) {
        handle.setStaleLength(staleLength);
      } else {
        save(0);
      }
    }
    handles.add(handle);
  }

  synchronized boolean hasWriter() {
    return handles.stream().anyMatch(FileHandleRecord::isWritable);
  }

  synchronized void onReleased(FileHandleRecord handle) {
    handles.remove(handle);
  }

  /** Records, also for later workers, that the open handles have lost data up to this offset. */
  synchronized void onDataLost(long end) {
    save(Math.max(staleLength, end));
    handles.forEach(FileHandleRecord::markLostData);
  }

  /** The kernel always accepts the length in the reply to a truncate. */
  synchronized void onTruncated() {
    save(0);
  }

  /** The kernel appends at its own length, and so reveals it. */
  synchronized void onAppended(FileHandleRecord handle, long kernelLength, long length) {
    if (isActive() && !handle.hasLostData()) { // otherwise this append may be lost too
      save(kernelLength > length ? kernelLength : 0);
    }
  }

  @GuardedBy("this")
  private void save(long length) {
    staleLength = length;
    handles.forEach(handle -> handle.setStaleLength(length));
  }
}
