package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Raises the kernel's length of open files that another host has extended.
 *
 * <p>The kernel pads the last cached page with zeros. Given a greater length in a reply, it adopts
 * the length before it drops that page, so a concurrent reader can copy the padding. The pages are
 * therefore dropped first. That makes the kernel discard the replies in flight, so the length
 * follows in a notification, which it never discards. Thread-safe.
 */
public final class OpenFileLengths {
  /** No length exceeds it, so the next reply causes no invalidation. */
  private static final long UNKNOWN = Long.MAX_VALUE;

  private final Map<InodeId, FileLength> files = new ConcurrentHashMap<>();
  private volatile @Nullable Kernel kernel;

  /**
   * The notifications to the kernel. Their waits are bounded.
   *
   * @param pages starts to drop the pages of a file
   * @param awaitDropped waits for the drops started so far, and returns false after a timeout
   * @param raiseLength sets a file's length unless the kernel has a greater one
   */
  public record Kernel(
      StalePageListener pages,
      BooleanSupplier awaitDropped,
      ObjLongConsumer<InodeId> raiseLength) {}

  /** Must be called before the first request. Otherwise no notifications are sent. */
  public void setKernel(Kernel newKernel) {
    kernel = newKernel;
  }

  void add(InodeId inode) {
    FileLength known = files.putIfAbsent(inode, new FileLength());
    if (known != null) {
      known.isShared = true;
    }
  }

  void remove(InodeId inode) {
    files.remove(inode);
  }

  /** Call it before a reply with these attributes. Blocks if another host has extended the file. */
  public void beforeReply(Attributes attributes) {
    FileLength file = files.get(attributes.id());
    if (file != null && dropPagesIfExtended(file, attributes, false)) {
      file.raise(attributes, false);
      file.record(attributes);
    }
  }

  /** Replaces {@link #beforeReply} for a truncate, during which dirty pages cannot be dropped. */
  public void onTruncated(Attributes attributes) {
    FileLength file = files.get(attributes.id());
    if (file != null) {
      file.record(attributes);
    }
  }

  /** Records a write that ends at this offset according to the kernel. */
  public void onWritten(InodeId inode, long end) {
    FileLength file = files.get(inode);
    if (file != null) {
      file.onWritten(end);
    }
  }

  /** Raises the length even after a timeout, because close-to-open consistency depends on it. */
  void onOpened(Attributes attributes, boolean kernelHasLength) {
    FileLength file = files.get(attributes.id());
    if (file != null) {
      dropPagesIfExtended(file, attributes, false);
      file.raise(attributes, false);
      if (kernelHasLength) {
        file.recordIfUnknown(attributes);
      }
    }
  }

  /**
   * Like {@link #onOpened}, if the kernel may have an older length. Invalidating it is not enough:
   * sendfile, splice, copy_file_range and page faults use it without requesting the attributes. No
   * notification can lower it, but the kernel does that at the first short read.
   */
  void onOpenedWithStaleLength(Attributes attributes, boolean pagesAreCurrent) {
    FileLength file = files.get(attributes.id());
    if (file != null) {
      // The reply to the open drops the pages in time for the opener, but not for other readers.
      dropPagesIfExtended(file, attributes, file.isShared && !pagesAreCurrent);
      file.raiseUnlessSuperseded(attributes);
    }
  }

  /** The pages must have been dropped after these attributes were fetched. */
  void onPagesDropped(Attributes attributes) {
    FileLength file = files.get(attributes.id());
    if (file != null) {
      file.raise(attributes, true);
    }
  }

  void changedLocally(InodeId inode, long dataVersion) {
    FileLength file = files.get(inode);
    if (file != null) {
      file.changedLocally(dataVersion);
    }
  }

  /** Whether {@link #beforeReply} would block. */
  boolean isExtended(Attributes attributes) {
    FileLength file = files.get(attributes.id());
    return file != null && file.isExtended(attributes);
  }

  /** Returns false after a timeout. */
  private boolean dropPagesIfExtended(FileLength file, Attributes attributes, boolean orUnknown) {
    Kernel target = kernel;
    return target == null
        || !file.startDropIfExtended(attributes, orUnknown, target)
        || target.awaitDropped.getAsBoolean();
  }

  private final class FileLength {
    /**
     * Held while a length is raised, so that none follows the reply to a later truncate. Writes
     * must not take it, because they may hold the lock of the page that the notification waits for.
     */
    private final Object notifying = new Object();

    /** The length that the kernel was given. No cached page is padded below it. */
    @GuardedBy("this")
    private long length = UNKNOWN;

    /** The data version of that length, advanced by this mount's own changes. */
    @GuardedBy("this")
    private long version;

    /** The newest data version for which a drop was started. */
    @GuardedBy("notifying")
    private long droppedVersion;

    /** Whether the file has had more than one handle. */
    volatile boolean isShared;

    synchronized boolean isExtended(Attributes attributes) {
      return attributes.dataVersion() > version && attributes.length() > length;
    }

    private synchronized long length() {
      return length;
    }

    boolean startDropIfExtended(Attributes attributes, boolean orUnknown, Kernel target) {
      synchronized (notifying) {
        if (!isExtended(attributes) && !(orUnknown && length() == UNKNOWN)) {
          return false;
        }
        if (attributes.dataVersion() > droppedVersion) {
          droppedVersion = attributes.dataVersion();
          // The drop may discard a reply that is bringing the previous length to an opener.
          send(attributes.id(), length());
          target.pages.onStale(attributes.id());
        }
        return true;
      }
    }

    /**
     * After a drop by the caller, which may have discarded a reply, even a known length is sent.
     */
    void raise(Attributes attributes, boolean afterDrop) {
      synchronized (notifying) {
        if (mustRaise(attributes, afterDrop)) {
          send(attributes.id(), attributes.length());
          update(attributes);
        }
      }
    }

    /** Records only an extension, because the kernel may keep a greater length. */
    void raiseUnlessSuperseded(Attributes attributes) {
      synchronized (notifying) {
        if (mustRaise(attributes, true)) {
          send(attributes.id(), attributes.length());
          if (isExtended(attributes)) {
            update(attributes);
          }
        }
      }
    }

    private synchronized boolean mustRaise(Attributes attributes, boolean afterDrop) {
      if (length == UNKNOWN) {
        version = Math.max(version, attributes.dataVersion()); // ignore older replies
      }
      return isExtended(attributes) || (afterDrop && attributes.dataVersion() >= version);
    }

    private void send(InodeId inode, long newLength) {
      Kernel target = kernel;
      if (target != null && newLength > 0 && newLength != UNKNOWN) {
        target.raiseLength.accept(inode, newLength);
      }
    }

    void record(Attributes attributes) {
      synchronized (notifying) {
        update(attributes);
      }
    }

    private synchronized void update(Attributes attributes) {
      if (attributes.dataVersion() >= version) {
        version = attributes.dataVersion();
        length = attributes.length();
      }
    }

    synchronized void recordIfUnknown(Attributes attributes) {
      if (length == UNKNOWN) {
        update(attributes);
      }
    }

    synchronized void onWritten(long end) {
      length = Math.max(length, end);
    }

    synchronized void changedLocally(long dataVersion) {
      if (version == dataVersion - 1) {
        version = dataVersion;
      }
    }
  }
}
