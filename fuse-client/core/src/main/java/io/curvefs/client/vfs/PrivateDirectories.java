package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the <i>private</i> directories, to which this mount has added names and which no other
 * mount is known to have changed, and predicts which of their names are worth pinning. Consistency
 * does not depend on it. Thread-safe.
 *
 * <p>A directory into which this mount publishes work looks private until another host takes the
 * first job. Creating, renaming and listing names therefore pin none. Only a scan of the files, the
 * removal of a tree and a heavy use of new directories do.
 */
final class PrivateDirectories {
  /**
   * A directory that this mount has created is pinned after this many lookups. An installer walks
   * through its new directories dozens of times for each file, whereas a directory that serves as a
   * lock or holds a few files stays unpinned, and another host can rename it without waiting.
   */
  static final int NEW_DIRECTORY_LOOKUPS = 128;

  /**
   * This many lookups of files, each other than the last and with no name added in between, are a
   * scan.
   */
  static final int SCAN_LOOKUPS = 4;

  /** A scan needs more after a rename, because threads that publish files look them up too. */
  private static final int SCAN_LOOKUPS_AFTER_RENAME = 128;

  /** This many removals, with no name added on the mount in between, are the removal of a tree. */
  static final int TREE_REMOVALS = 16;

  private static final int DIRECTORIES_MAX = 1 << 14;
  private static final long NOT_RECALLED = -1;

  private final Function<InodeId, @Nullable Attributes> lastCached;
  private final Function<InodeId, @Nullable Attributes> leased;
  private final Cache<InodeId, Directory> directories =
      Caffeine.newBuilder().maximumSize(DIRECTORIES_MAX).executor(Runnable::run).build();
  private final AtomicLong removals = new AtomicLong();

  private static final class Directory {
    /** The lookups of its own name, or null unless this mount has created it. */
    final @Nullable AtomicLong lookups;

    final AtomicLong lookupsUntilScan = new AtomicLong(SCAN_LOOKUPS);

    /** Its version when its lease was first recalled, or 0 if that is unknown. */
    final AtomicLong recalledVersion = new AtomicLong(NOT_RECALLED);

    volatile @Nullable InodeId lastFile;
    volatile boolean hasRenames;

    /** Whether it was created in a private directory that was new and heavily used. */
    volatile boolean isInBusyTree;

    Directory(@Nullable AtomicLong lookups) {
      this.lookups = lookups;
    }

    boolean isBusy() {
      return isInBusyTree || (lookups != null && lookups.get() > NEW_DIRECTORY_LOOKUPS);
    }
  }

  /**
   * @param lastCached returns an inode's cached attributes without blocking
   * @param leased returns them only if they are leased
   */
  PrivateDirectories(
      Function<InodeId, @Nullable Attributes> lastCached,
      Function<InodeId, @Nullable Attributes> leased) {
    this.leased = leased;
    this.lastCached = lastCached;
  }

  /** To be called before this mount creates or links a name. */
  void onAdding(InodeId parent) {
    onAdding(parent, false);
  }

  private void onAdding(InodeId parent, boolean isRename) {
    removals.set(0);
    Directory directory = directories.get(parent, absent -> new Directory(null));
    isPrivate(parent, directory); // while the version can still show that nothing has changed
    if (isRename) {
      directory.hasRenames = true;
    }
    directory.lookupsUntilScan.set(directory.hasRenames ? SCAN_LOOKUPS_AFTER_RENAME : SCAN_LOOKUPS);
  }

  /** To be called before this mount renames a name. */
  void onRenaming(InodeId parent, InodeId newParent) {
    onAdding(parent, true);
    onAdding(newParent, true);
  }

  void onDirectoryCreated(InodeId parent, InodeId created) {
    Directory above = directories.getIfPresent(parent);
    Directory directory = new Directory(new AtomicLong());
    directory.isInBusyTree = above != null && above.isBusy() && isPrivate(parent, above);
    directories.put(created, directory);
  }

  void onRemoved() {
    removals.incrementAndGet();
  }

  /** To be called when the lease on any inode is recalled for a change. Does not block. */
  void onRecall(InodeId inode) {
    Directory directory = directories.getIfPresent(inode);
    if (directory != null) {
      Attributes last = lastCached.apply(inode);
      directory.recalledVersion.compareAndSet(NOT_RECALLED, last == null ? 0 : last.version());
    }
  }

  /** To be called when the kernel has looked up an inode that is not a directory. */
  void onFileLookup(InodeId parent, InodeId file) {
    Directory directory = directories.getIfPresent(parent);
    if (directory != null
        && directory.lookupsUntilScan.get() > 0
        && !file.equals(directory.lastFile)) {
      directory.lastFile = file;
      directory.lookupsUntilScan.decrementAndGet();
    }
  }

  /** Counts a lookup, and returns whether this mount created the directory and uses it heavily. */
  boolean countLookup(InodeId inode) {
    Directory directory = directories.getIfPresent(inode);
    return directory != null
        && directory.lookups != null
        && directory.lookups.incrementAndGet() > NEW_DIRECTORY_LOOKUPS;
  }

  /**
   * Whether a name is in a private directory and worth pinning.
   *
   * @param parent its attributes, which must be leased
   */
  boolean shouldPin(Attributes parent, Attributes child) {
    Directory directory = directories.getIfPresent(parent.id());
    if (directory == null || !isPrivate(parent.id(), directory)) {
      return false;
    }
    if (child.isDirectory()) {
      Directory below = directories.getIfPresent(child.id());
      if (below == null || !isPrivate(child.id(), below)) {
        return false;
      }
      if (below.isInBusyTree) {
        return true;
      }
    }
    return directory.lookupsUntilScan.get() <= 0 || removals.get() >= TREE_REMOVALS;
  }

  /** Forgets a recall that changed nothing, as those for a neighbouring inode do. */
  @CanIgnoreReturnValue
  private boolean isPrivate(InodeId inode, Directory directory) {
    long recalled = directory.recalledVersion.get();
    if (recalled == NOT_RECALLED) {
      return true;
    }
    Attributes now = leased.apply(inode);
    return now != null
        && now.version() == recalled
        && directory.recalledVersion.compareAndSet(recalled, NOT_RECALLED);
  }
}
