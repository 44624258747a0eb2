package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.PendingWrites;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Walks a file system's metadata from the root and passes on every reachable inode that is not
 * discarded, and the {@link HeldTrash}, as the entries of a dump. Not thread-safe.
 */
public final class TreeDumper {
  private static final int NAMES_PER_PAGE = 1024;
  private static final int CHUNKS_PER_PAGE = 16;

  /** The fewest of 256 adjacent inodes for which one scan is faster than their lookups. */
  private static final int SCANNED_MIN = 32;

  private static final int SCANNED_ROWS_MAX = 512;
  private static final int PREFETCHED_BYTES_MAX = 1024;
  private static final int XATTR_RANGES_MAX = 1 << 16;

  private final NamespaceRows rows;
  private final HeldTrash trash;
  private final long readsTrackedSince;
  private final CheckedDump.EntryConsumer entries;
  private final Deque<DirectoryCursor> directoryStack = new ArrayDeque<>();
  private final Set<InodeId> stackedDirectories = new HashSet<>();

  /** Hard-linked inodes whose remaining links have not been visited yet. */
  private final Map<Long, PendingLinks> linked = new HashMap<>();

  /** Whether any of 256 adjacent inodes has xattrs, which saves most inodes a scan. */
  private final Map<Long, Boolean> rangeHasXattrs = new HashMap<>();

  private record PendingLinks(ByteString firstPath, int namesLeft) {}

  public TreeDumper(DumpHeader header, NamespaceRows rows, CheckedDump.EntryConsumer entries) {
    this.readsTrackedSince = Objects.requireNonNullElse(header.readsTrackedSince(), 0L);
    this.rows = rows;
    this.trash = new HeldTrash(rows);
    this.entries = entries;
  }

  public void write() throws IOException {
    write(DumpEntry.ROOT, inode(DumpEntry.ROOT, InodeId.ROOT.value()));
    while (!directoryStack.isEmpty()) {
      DirectoryCursor directory = directoryStack.element();
      DirectoryEntry entry = directory.next != null ? directory.next : directory.entries.poll();
      Inode removed = directory.removed.pollUpTo(entry == null ? null : entry.getName());
      directory.next = removed == null ? null : entry;
      if (removed != null) {
        write(DumpEntry.childPath(directory.path, removed.getTrashed().getName()), removed);
      } else if (entry == null) {
        stackedDirectories.remove(directoryStack.pop().id);
      } else {
        ByteString path = DumpEntry.childPath(directory.path, entry.getName());
        write(
            path,
            entry.getInode().isEmpty()
                ? inode(path, entry.getDentry().getChild())
                : Inode.parseFrom(entry.getInode()));
      }
    }
  }

  private Inode inode(ByteString path, long id) throws IOException {
    Inode inode = rows.inode(new InodeId(id));
    if (inode == null) {
      throw new IOException(
          ("%s refers to inode %d, which does not exist on any metaserver: 'curvefs backup'"
                  + " saves the metadata as it is")
              .formatted(FileNameCodec.of(path), id));
    }
    return inode;
  }

  private void write(ByteString path, Inode inode) throws IOException {
    if (PendingWrites.isDiscarded(inode)) {
      return; // a load would make it a lost file again
    }
    PendingLinks known = linked.remove(inode.getId());
    if (known != null) {
      trackLinks(inode, new PendingLinks(known.firstPath, known.namesLeft - 1));
      entries.accept(new DumpEntry.HardLinkEntry(path, known.firstPath));
      return;
    }
    InodeId id = new InodeId(inode.getId());
    if (inode.getType() == FileType.DIRECTORY
        ? !stackedDirectories.add(id)
        : directoryStack.isEmpty()) {
      throw new IOException(
          "the metadata is damaged: it is not a tree at " + FileNameCodec.of(path));
    }
    entries.accept(new DumpEntry.InodeEntry(path, AccessTimes.shown(inode, readsTrackedSince)));
    if (inode.getType() == FileType.REGULAR) {
      writeExtents(path, inode);
    }
    for (ByteString name : xattrNames(id)) {
      byte[] value = Objects.requireNonNull(rows.xattr(id, name));
      entries.accept(new DumpEntry.XattrEntry(path, name, ByteString.copyFrom(value)));
    }
    if (inode.getType() == FileType.DIRECTORY) {
      directoryStack.push(new DirectoryCursor(path, inode));
    } else {
      trackLinks(inode, new PendingLinks(path, inode.getNlink() - 1));
    }
  }

  private List<ByteString> xattrNames(InodeId id) {
    if (rangeHasXattrs.size() == XATTR_RANGES_MAX) {
      rangeHasXattrs.clear();
    }
    boolean mayHaveAny =
        rangeHasXattrs.computeIfAbsent(
            id.value() >>> Byte.SIZE, range -> rows.hasXattrsInRangeOf(id));
    return mayHaveAny ? rows.xattrNames(id) : List.of();
  }

  /** Scans the rows of 256 adjacent inodes, given the prefix of one of them. */
  private List<RowView.Row> scanRange(byte[] prefix, int limit) {
    return rows.view().scan(Arrays.copyOf(prefix, prefix.length - 1), null, limit);
  }

  private void trackLinks(Inode inode, PendingLinks names) {
    if (names.namesLeft > 0) {
      linked.put(inode.getId(), names);
    }
  }

  /**
   * Writes only the visible extents, because the objects of overwritten data may be deleted at any
   * time.
   */
  private void writeExtents(ByteString path, Inode inode) throws IOException {
    List<DumpEntry.ChunkExtent> pieces = new ArrayList<>();
    int chunks = ChunkLayout.chunkCount(inode.getLength());
    for (int next = 0; next < chunks; ) {
      List<NamespaceRows.IndexedChunk> page = chunkPage(inode, next);
      for (NamespaceRows.IndexedChunk row : page) {
        if (inode.getPendingTruncationsCount() > 0 && rows.chunk(inode, row.index()) == null) {
          continue;
        }
        long bytesLeft = inode.getLength() - (long) row.index() * ChunkLayout.CHUNK_BYTES;
        int end = (int) Math.max(0, Math.min(ChunkLayout.CHUNK_BYTES, bytesLeft));
        for (Extent extent : VisibleExtents.of(row.chunk().getExtentsList()).extentsIn(0, end)) {
          pieces.add(new DumpEntry.ChunkExtent(row.index(), extent));
          if (pieces.size() == DumpEntry.ExtentsEntry.PIECES_MAX) {
            entries.accept(new DumpEntry.ExtentsEntry(path, pieces));
            pieces.clear();
          }
        }
      }
      next = page.size() < CHUNKS_PER_PAGE ? chunks : page.get(page.size() - 1).index() + 1;
    }
    if (!pieces.isEmpty()) {
      entries.accept(new DumpEntry.ExtentsEntry(path, pieces));
    }
  }

  /** Only the last page is short, so a page may have chunks of pending truncations. */
  private List<NamespaceRows.IndexedChunk> chunkPage(Inode inode, int first) {
    if (inode.getLength() > ChunkLayout.CHUNK_BYTES) {
      return rows.chunksFrom(
          inode.toBuilder().clearPendingTruncations().build(), first, CHUNKS_PER_PAGE);
    }
    RowView.Row prefetched = directoryStack.element().firstChunks.get(inode.getId());
    Chunk only = prefetched != null ? prefetched.parse(Chunk.parser()) : rows.chunk(inode, 0);
    return only == null ? List.of() : List.of(new NamespaceRows.IndexedChunk(0, only));
  }

  /** A cursor over a directory whose entries have not all been written yet. */
  private final class DirectoryCursor {
    final ByteString path;
    private final InodeId id;
    final DirectoryPager.Entries entries = new DirectoryPager(this::list).entries();

    /** The first chunks of some files of the page, by inode. */
    final Map<Long, RowView.Row> firstChunks = new HashMap<>();

    final HeldTrash.Cursor removed;

    /** An entry that was read, and follows removed ones. */
    @Nullable DirectoryEntry next;

    DirectoryCursor(ByteString path, Inode directory) {
      this.path = path;
      this.id = new InodeId(directory.getId());
      this.removed = trash.of(directory);
    }

    private ReadReply list(ByteString after) {
      List<DirectoryEntry> page = rows.list(id, after, NAMES_PER_PAGE);
      prefetchChunks(page);
      return ReadReply.newBuilder()
          .addAllEntries(page)
          .setEnd(page.size() < NAMES_PER_PAGE)
          .build();
    }

    /** Files that were created together have adjacent ids, in whatever order their names sort. */
    private void prefetchChunks(List<DirectoryEntry> page) {
      firstChunks.clear();
      Map<Long, Set<Long>> ranges = new HashMap<>();
      for (DirectoryEntry entry : page) {
        long child = entry.getDentry().getChild();
        ranges.computeIfAbsent(child >>> Byte.SIZE, range -> new HashSet<>()).add(child);
      }
      ranges.values().stream()
          .filter(ids -> ids.size() >= SCANNED_MIN)
          .forEach(this::prefetchRange);
    }

    private void prefetchRange(Set<Long> ids) {
      byte[] prefix = RowKeys.chunks(rows.fileSystem(), ids.iterator().next());
      for (RowView.Row row : scanRange(prefix, SCANNED_ROWS_MAX)) {
        long file = RowKeys.inodeOf(row.key());
        if (RowKeys.chunkIndexOf(row.key()) == 0
            && row.value().length <= PREFETCHED_BYTES_MAX
            && ids.contains(file)) {
          firstChunks.put(file, row);
        }
      }
    }
  }
}
