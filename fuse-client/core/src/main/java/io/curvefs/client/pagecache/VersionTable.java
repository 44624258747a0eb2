package io.curvefs.client.pagecache;

import static io.curvefs.client.pagecache.CachedVersions.NONE;
import static io.curvefs.client.pagecache.CachedVersions.NOTHING;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.table.CacheSpace;
import io.curvefs.client.meta.table.InodeMap;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/**
 * Stores the {@link CachedVersions} of all files, open or closed. No method waits for the lock of a
 * page. Thread-safe.
 */
public final class VersionTable {
  /** The size of a record whose two versions are equal, for a file of up to 2 MiB. */
  private static final int FILE_BYTES = 23;

  private final Kernel kernel;
  private final InvalidationQueue drops;
  private final InodeMap<CachedVersions> versions;
  private volatile boolean mayHaveUntrackedPages;

  VersionTable(Kernel kernel, InvalidationQueue drops, int filesMax) {
    this.kernel = kernel;
    this.drops = drops;
    this.versions =
        new InodeMap<>(
            new CacheSpace(filesMax, FILE_BYTES),
            CachedVersions::encode,
            CachedVersions::decode,
            this::onRemoval);
  }

  public CachedVersions versionsOf(InodeId inode) {
    return orNothing(versions.get(inode));
  }

  private static CachedVersions orNothing(@Nullable CachedVersions known) {
    return known == null ? NOTHING : known;
  }

  /**
   * Sets a file's versions, for example to those that {@link #versionsOf} returned in an earlier
   * worker.
   */
  public void restore(InodeId inode, long length, long pages) {
    versions.update(inode, before -> orNothing(before).withLength(length).withPages(pages));
  }

  /**
   * Records that the kernel may have pages of any file from an earlier worker. An open drops them
   * anyway; without opens, they are dropped when the file is first tracked.
   */
  public void assumeUntrackedPages() {
    mayHaveUntrackedPages = true;
  }

  /** Treats everything that the kernel has cached as stale. */
  public void invalidateAll() {
    versions.clear();
  }

  private void onRemoval(InodeId inode, CachedVersions last) {
    if (kernel.skipsOpens() && last.pages() != NONE) {
      drops.add(inode, false);
    } else if (kernel.skipsOpens()) {
      kernel.invalidateAttributes(
          inode.value()); // a read could no longer tell whether the length is stale
    }
  }

  public boolean mayHavePages(InodeId inode) {
    return versionsOf(inode).pages() != NONE;
  }

  /** Whether this length is the last one that was returned to the kernel. */
  public boolean hasLength(Attributes now) {
    return versionsOf(now.id()).lastLength() == now.dataVersion();
  }

  /** Whether everything the kernel may have cached of a file is at this version or later. */
  public boolean isCurrent(Attributes now) {
    CachedVersions known = versionsOf(now.id());
    return known.length() >= now.dataVersion() && known.pages() >= now.dataVersion();
  }

  /** Records attributes that are about to be returned to the kernel. */
  public void recordAttributes(Attributes now) {
    if (!now.isRegular()) {
      return;
    }
    long version = now.dataVersion();
    versions.update(
        now.id(),
        known -> {
          CachedVersions after = orNothing(known).afterReply(version, now.length());
          boolean isOutdated = kernel.skipsOpens() && after.hasPagesOtherThan(version);
          if (isOutdated || isUntracked(known)) {
            drops.add(now.id(), false);
          }
          return isOutdated ? after.withPages(version) : after;
        });
  }

  /** Records that pages of a file are returned to the kernel without an open. */
  public void recordUnopenedRead(Attributes now) {
    long version = now.dataVersion();
    versions.update(
        now.id(),
        known -> {
          if (isUntracked(known)) {
            drops.add(now.id(), false);
          }
          return known == null
              ? new CachedVersions(version, version, now.length())
              : withPages(known, version);
        });
  }

  private boolean isUntracked(@Nullable CachedVersions known) {
    return known == null && mayHaveUntrackedPages && kernel.skipsOpens();
  }

  private static @Nullable CachedVersions withPages(@Nullable CachedVersions known, long version) {
    return known != null && known.pages() == NONE && !known.hasLostWrites()
        ? known.withPages(version)
        : null;
  }

  void changedLocally(InodeId inode, long previous, long dataVersion) {
    versions.update(
        inode, known -> known == null ? null : known.afterLocalChange(previous, dataVersion));
  }

  /** Records that the kernel's length lags behind its version, so that the next open raises it. */
  void doubtLength(InodeId inode) {
    versions.update(inode, known -> known == null ? null : known.withUnconfirmedLength());
  }

  /** Keeps the greatest length that the kernel has had of a file, once that is closed. */
  void recordClose(InodeId inode, long bytesMax) {
    versions.update(
        inode,
        known -> known == null || known.bytesMax() >= bytesMax ? null : known.afterRaise(bytesMax));
  }

  void recordTruncateReply(Attributes now) {
    versions.update(
        now.id(),
        known -> known == null ? null : known.afterTruncateReply(now.dataVersion(), now.length()));
  }

  /**
   * Records that the kernel's length and pages may match no version. Its greatest length is kept,
   * so that an open lowers a length that still includes the lost writes.
   */
  void onWritesLost(InodeId inode) {
    if (kernel.skipsOpens()) {
      versions.remove(inode);
    } else {
      versions.update(inode, known -> orNothing(known).afterLostWrites());
    }
  }

  /**
   * Records an open at this data version, after which older pages no longer count as cached.
   * Returns the versions from before the open.
   */
  CachedVersions recordOpen(InodeId inode, long version) {
    CachedVersions[] found = {NOTHING};
    versions.update(
        inode,
        known -> {
          found[0] = orNothing(known);
          return found[0].pages() >= version ? null : found[0].withPages(NONE);
        });
    return found[0];
  }

  /**
   * Invalidates the kernel's attributes, unless a concurrent open at this or a later version has
   * done so: a second invalidation would make the kernel discard the length that the first opener
   * is fetching, or is learning from a short read.
   */
  void refreshLength(CachedHandle handle) {
    InodeId inode = handle.file().inode;
    long version = handle.openedVersion;
    synchronized (handle.file()) {
      if (versionsOf(inode).length() < version) {
        kernel.invalidateAttributes(inode.value());
        versions.update(inode, known -> orNothing(known).withLength(version));
      }
    }
  }

  /** Records a request with a handle, which proves that the kernel has dropped older pages. */
  public void recordUse(CachedHandle handle) {
    if (!handle.isUsed) {
      handle.isUsed = true;
      versions.update(handle.file().inode, known -> withPages(known, handle.openedVersion));
    }
  }
}
