package io.curvefs.client.file;

import io.curvefs.proto.FileSpan;
import java.util.OptionalLong;

/**
 * Remembers what this host's programs have seen of one file, so that a commit can tell the bytes
 * that they have changed from those that they only repeat; see docs/internals/shared-files.md.
 * Thread-safe. No method does I/O or waits for any.
 */
public interface ServedData {
  /** For a file that is not open. */
  ServedData NONE = new ServedData() {};

  /** The argument of {@link #start} for a kernel that has no pages of the file. */
  long NO_PAGES = -1;

  /**
   * Records that a handle can both read and write. Has no effect while {@link #isTracked}.
   *
   * @param pagesVersion the data version of the pages that the kernel may already have, or {@link
   *     #NO_PAGES}
   */
  default void start(long pagesVersion) {}

  /**
   * Like {@link #start}, for a handle of an earlier worker.
   *
   * @param pagesVersion the kernel's pages include all changes of other mounts up to this data
   *     version; 0 if it is unknown
   */
  default void inherit(long pagesVersion) {}

  /**
   * Whether the kernel may still have pages from before the {@link #start} that only it knows. No
   * open with O_RDWR may keep them, because its program could change one before they are dropped.
   */
  default boolean mustDropPages() {
    return false;
  }

  /** Records that the kernel has dropped those pages. */
  default void onUnknownPagesDropped() {}

  /** Records the end of the last such handle. */
  default void stop() {}

  /** Whether commits merge writes other than {@link WriteKind#PLAIN} with other mounts' changes. */
  default boolean isTracked() {
    return false;
  }

  /**
   * Records a change by another mount, up to a data version.
   *
   * @param isCertain false if the range may also be unchanged
   */
  default void onChangedElsewhere(FileSpan span, long version, boolean isCertain) {}

  /** Records that another mount has overwritten some part of the file. */
  default void onOtherWriter() {}

  /** Whether the kernel should drop its pages, so that their bases need not be forgotten first. */
  default boolean hasTooManyBases() {
    return false;
  }

  /** Records a drop of all pages that began after this mount had learned of a data version. */
  default void onPagesDropped(long version) {}

  /** Records that later writes follow all recorded changes, and so replace them entirely. */
  default void onSyncedElsewhere() {}

  /**
   * Records that {@link WriteKind#UNWATCHED} writes may follow the recorded changes too. Call it
   * before {@link #onSyncedElsewhere}.
   *
   * @param earliest those before this time on the boot clock do not
   */
  default void onSyncMissed(OptionalLong earliest) {}

  /** Records that the file has no data from an offset on, at a data version. */
  default void onEndsAt(long length, long version) {}

  /** Records that this mount has replaced a range other than by a write. */
  default void onReplaced(FileSpan span, long version) {}

  /** Whether uncommitted writes in a range may hide another mount's change until their merge. */
  default boolean isOvertaken(long begin, long end) {
    return false;
  }

  /** Starts to commit the writes if any of them {@link #isOvertaken}. */
  default void mergeSoon() {}
}
