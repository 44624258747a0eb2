package io.curvefs.metaserver.service;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.posix.UsageByOwner;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SumUsage;
import io.curvefs.runtime.time.WallClock;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads the pages of listings, and caches large ones for the other hosts of a job. Thread-safe.
 *
 * <p>Invariant: a cached page is returned only if a scan would return the same. Names are valid
 * while the directory's inode is unchanged, and attributes while the group's applied index is. Both
 * are read before the scan, and are written atomically with the rows that they cover.
 */
final class DirectoryPageReader {
  private static final int CACHED_ENTRIES_MIN = 256;
  private static final long CACHE_BYTES_MAX = 16 << 20;

  /** The heap that an entry takes beyond its encoded size. */
  private static final int ENTRY_OVERHEAD_BYTES = 200;

  /** A directory that changed more recently may be a checkpoint rather than a dataset. */
  private static final long RECENT_SECONDS = 600;

  /** This many listings of such a directory get attributes that they may not use. */
  private static final int RECENT_LISTINGS_MAX = 16;

  private static final int RECENT_DIRECTORIES_MAX = 1024;

  private record DirectoryVersion(int fileSystem, long inode, long version) {}

  private record PageKey(
      int fileSystem, long directory, ByteString after, int limit, boolean withInodes) {}

  /** The applied index is empty for a page without attributes. */
  private record CachedPage(ReadReply reply, ByteString appliedIndex, long bytes) {}

  /** In order of last use. */
  @GuardedBy("this")
  private final Map<PageKey, CachedPage> pages = new LinkedHashMap<>(16, 0.75f, true);

  @GuardedBy("this")
  private long cachedBytes;

  @GuardedBy("this")
  private final Map<DirectoryVersion, Integer> recentListings = new HashMap<>();

  private final WallClock clock;

  DirectoryPageReader(WallClock clock) {
    this.clock = clock;
  }

  /**
   * Reads a page.
   *
   * @param tryLease leases the directory to the caller if possible, and returns whether it did
   */
  ReadReply read(NamespaceRows namespace, ListDirectory list, BooleanSupplier tryLease)
      throws ErrorCodeException {
    Inode directory = directory(namespace, list);
    int limit = limit(list);
    boolean namesOnly =
        list.getNamesOnly()
            || (list.getAttributesOptional()
                && directory.getEntries() > limit
                && (isRecentAndWidelyListed(namespace, directory, list)
                    || !tryLease.getAsBoolean()));
    PageKey key =
        new PageKey(namespace.fileSystem(), list.getInode(), list.getAfter(), limit, !namesOnly);
    if (list.hasSum()) {
      return summed(scan(namespace, directory, key), list.getSum());
    }
    if (Math.min(limit, directory.getEntries()) < CACHED_ENTRIES_MIN) {
      return scan(namespace, directory, key);
    }
    byte[] index = namesOnly ? null : namespace.view().get(RowKeys.appliedIndex());
    ByteString appliedIndex = index == null ? ByteString.EMPTY : ByteString.copyFrom(index);
    CachedPage cached = get(key);
    if (cached != null
        && cached.appliedIndex.equals(appliedIndex)
        && cached.reply.getInodes(0).equals(directory)) {
      return cached.reply;
    }
    ReadReply reply = scan(namespace, directory, key);
    long overhead = (reply.getEntriesCount() + 1L) * ENTRY_OVERHEAD_BYTES + key.after.size();
    put(key, new CachedPage(reply, appliedIndex, reply.getSerializedSize() + overhead));
    return reply;
  }

  /** Replaces files by their sums. The last entry stays, because the next page starts after it. */
  private static ReadReply summed(ReadReply page, SumUsage rule) {
    ReadReply.Builder reply = page.toBuilder().clearEntries();
    UsageByOwner sums = new UsageByOwner(rule);
    for (int i = 0; i < page.getEntriesCount(); i++) {
      DirectoryEntry entry = page.getEntries(i);
      Inode file = i < page.getEntriesCount() - 1 ? fileOf(entry) : null;
      if (file != null && file.getNlink() == 1) {
        sums.add(file);
      } else {
        reply.addEntries(entry);
      }
    }
    return reply.addAllUsage(sums.records()).build();
  }

  private static @Nullable Inode fileOf(DirectoryEntry entry) {
    try {
      return entry.getInode().isEmpty() || entry.getDentry().getType() == FileType.DIRECTORY
          ? null
          : Inode.parseFrom(entry.getInode());
    } catch (InvalidProtocolBufferException e) {
      return null; // the client reports it
    }
  }

  /**
   * Counts the listing. Every host lists a new checkpoint but uses only its own shards, so
   * attributes for all would cost hosts times shards, and as many leases to recall when it is
   * deleted.
   */
  private synchronized boolean isRecentAndWidelyListed(
      NamespaceRows namespace, Inode directory, ListDirectory list) {
    if (clock.now().getSeconds() - directory.getCtime().getSeconds() > RECENT_SECONDS) {
      return false;
    }
    if (recentListings.size() >= RECENT_DIRECTORIES_MAX) {
      recentListings.clear();
    }
    DirectoryVersion key =
        new DirectoryVersion(namespace.fileSystem(), list.getInode(), directory.getVersion());
    return recentListings.merge(key, list.getAfter().isEmpty() ? 1 : 0, Integer::sum)
        > RECENT_LISTINGS_MAX;
  }

  /** Reads a page of names without the cache, which holds only live pages. */
  static ReadReply names(NamespaceRows namespace, ListDirectory list) throws ErrorCodeException {
    PageKey key =
        new PageKey(namespace.fileSystem(), list.getInode(), list.getAfter(), limit(list), false);
    return scan(namespace, directory(namespace, list), key);
  }

  private static Inode directory(NamespaceRows namespace, ListDirectory list)
      throws ErrorCodeException {
    Inode directory = namespace.inode(new InodeId(list.getInode()));
    if (directory == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    if (directory.getType() != FileType.DIRECTORY) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    return directory;
  }

  private static int limit(ListDirectory list) {
    return Math.max(1, Math.min(NamespaceReadService.ENTRIES_MAX, list.getLimit()));
  }

  private static ReadReply scan(NamespaceRows namespace, Inode directory, PageKey key) {
    List<DirectoryEntry> entries =
        namespace.list(new InodeId(key.directory), key.after, key.limit + 1, key.withInodes);
    boolean isEnd = entries.size() <= key.limit;
    return ReadReply.newBuilder()
        .addInodes(directory)
        .addAllEntries(isEnd ? entries : entries.subList(0, key.limit))
        .setEnd(isEnd)
        .setNamesOnly(!key.withInodes)
        .build();
  }

  private synchronized @Nullable CachedPage get(PageKey key) {
    return pages.get(key);
  }

  private synchronized void put(PageKey key, CachedPage page) {
    CachedPage replaced = pages.put(key, page);
    cachedBytes += page.bytes - (replaced == null ? 0 : replaced.bytes);
    Iterator<CachedPage> oldest = pages.values().iterator();
    while (cachedBytes > CACHE_BYTES_MAX) {
      cachedBytes -= oldest.next().bytes;
      oldest.remove();
    }
  }
}
