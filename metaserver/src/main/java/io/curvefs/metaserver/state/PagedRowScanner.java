package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FindNames;
import io.curvefs.proto.FoundName;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.GetShared;
import io.curvefs.proto.GetSharedSlices;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.proto.Slice;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.ToIntFunction;

/**
 * Paged scans of a file system's rows in one group, used to compare them with a bucket or to find
 * the names of inodes. A page ends after a bounded number of rows, regardless of how many match.
 */
public final class PagedRowScanner {
  static final int CHUNKS_MAX = 2048;
  static final int NAMES_MAX = 16_384;

  /** A page ends with the row that reaches this many extents, about 2 MiB. */
  static final int EXTENTS_MAX = 32_768;

  /** An upper bound for the size of an extent that is not imported. */
  private static final int EXTENT_BYTES = 64;

  private static final int INODES_MAX = 10_000;
  private static final int SLICES_MAX = 5000;

  /** Kept small because chunk rows may be large. */
  private static final int ROWS_PER_SCAN = 128;

  /** Follows a position among retained slices, which otherwise looks like one in the garbage. */
  private static final ByteString RETAINED_SUFFIX = ByteString.copyFromUtf8("r");

  private static final int POSITION_BYTES = 2 * Long.BYTES;

  private final RowView rows;
  private final int fileSystem;

  private PagedRowScanner(RowView rows, int fileSystem) {
    this.rows = rows;
    this.fileSystem = fileSystem;
  }

  /**
   * Creates a scanner.
   *
   * @param rows a consistent snapshot
   * @throws ErrorCodeException if the group has no partition of the file system; reporting no files
   *     instead would make their objects appear to be garbage
   */
  public static PagedRowScanner of(RowView rows, int fileSystem) throws ErrorCodeException {
    if (!NamespaceRows.isFileSystemHere(rows, fileSystem)) {
      throw new ErrorCodeException(
          ErrorCode.NO_SUCH_FILE_SYSTEM,
          "a Raft group has no data of this file system: 'curvefs fs list' shows whether"
              + " it was deleted");
    }
    return new PagedRowScanner(rows, fileSystem);
  }

  public ReadReply chunks(ScanChunks scan) {
    ReadReply.Builder reply = ReadReply.newBuilder();
    long file = scan.getInode();
    return scan.getGarbage()
        ? garbageAndRetained(scan, reply)
        : page(
            file == 0 ? RowKeys.chunks(fileSystem) : RowKeys.chunks(fileSystem, file),
            scan.getAfter(),
            CHUNKS_MAX,
            reply,
            row -> chunk(row, scan, reply));
  }

  /**
   * Lists retained slices as garbage, so that 'gc' keeps them too. They come last, because garbage
   * becomes retained and never the reverse.
   */
  private ReadReply garbageAndRetained(ScanChunks scan, ReadReply.Builder reply) {
    long file = scan.getInode();
    boolean isPastGarbage = scan.getAfter().size() > POSITION_BYTES;
    if (!isPastGarbage) {
      ReadReply garbage =
          page(
              file == 0 ? RowKeys.garbage(fileSystem) : RowKeys.garbageOf(fileSystem, file),
              scan.getAfter(),
              CHUNKS_MAX,
              reply,
              row -> garbage(row, scan.getSlice(), reply));
      if (file != 0 || !garbage.getScanAfter().isEmpty()) {
        return garbage;
      }
    }
    ReadReply both =
        page(
            HoldKeys.retainedSlices(fileSystem),
            isPastGarbage ? scan.getAfter().substring(0, POSITION_BYTES) : ByteString.EMPTY,
            CHUNKS_MAX,
            reply,
            row -> {
              Slice slice = row.parse(Slice.parser());
              if (scan.getSlice() == 0 || scan.getSlice() == slice.getId()) {
                reply.addSlices(slice);
              }
              return 1;
            });
    return both.getScanAfter().isEmpty()
        ? both
        : reply.setScanAfter(both.getScanAfter().concat(RETAINED_SUFFIX)).build();
  }

  private static int garbage(RowView.Row row, long slice, ReadReply.Builder reply) {
    Garbage garbage = row.parse(Garbage.parser());
    garbage.getSlicesList().stream()
        .filter(each -> slice == 0 || each.getId() == slice)
        .forEach(reply::addSlices);
    return garbage.getSlicesCount();
  }

  private int chunk(RowView.Row row, ScanChunks scan, ReadReply.Builder reply) {
    Chunk chunk = row.parse(Chunk.parser());
    if (matches(chunk, scan)) {
      long inode = RowKeys.inodeOf(row.key());
      int index = RowKeys.chunkIndexOf(row.key());
      reply.addScanned(
          ScannedChunk.newBuilder()
              .setInode(inode)
              .setIndex(index)
              .setChunk(chunk)
              .setHolder(holder(inode, index, chunk)));
    }
    return weight(chunk);
  }

  private static boolean matches(Chunk chunk, ScanChunks scan) {
    List<Extent> extents = chunk.getExtentsList();
    return (scan.getSlice() == 0
            || extents.stream().anyMatch(each -> each.getSlice() == scan.getSlice()))
        && (scan.getSource() == 0
            || extents.stream()
                .anyMatch(each -> each.getImported().getSource() == scan.getSource()));
  }

  /**
   * Returns how many extents a chunk counts as in a response. Imported extents count by their size,
   * because they include a key.
   */
  public static int weight(Chunk chunk) {
    return Math.max(
        chunk.getExtentsCount() + chunk.getBlocksCount(), chunk.getSerializedSize() / EXTENT_BYTES);
  }

  private ScannedChunk.Holder holder(long id, int index, Chunk chunk) {
    Inode inode = rows.get(RowKeys.inode(fileSystem, id), Inode.parser());
    if (inode == null
        || PendingTruncations.isTruncated(inode.getPendingTruncationsList(), index, chunk)) {
      return ScannedChunk.Holder.DELETED;
    }
    if (inode.hasTrashed()) {
      return ScannedChunk.Holder.TRASHED;
    }
    return inode.getNlink() == 0 ? ScannedChunk.Holder.ORPHAN : ScannedChunk.Holder.NAMED;
  }

  public ReadReply names(FindNames find) throws ErrorCodeException {
    requireAtMost(INODES_MAX, find.getInodesCount(), "inodes");
    Set<Long> wanted = new HashSet<>(find.getInodesList());
    byte[] prefix = RowKeys.dentries(fileSystem, find.getDirectory());
    ReadReply.Builder reply = ReadReply.newBuilder();
    return page(
        find.getDirectory() == 0 ? Arrays.copyOf(prefix, prefix.length - Long.BYTES) : prefix,
        find.getAfter(),
        NAMES_MAX,
        reply,
        row -> {
          long child = row.parse(Dentry.parser()).getChild();
          if (wanted.contains(child)) {
            reply.addFoundNames(
                FoundName.newBuilder()
                    .setParent(RowKeys.inodeOf(row.key()))
                    .setName(ByteString.copyFrom(RowKeys.nameOf(row.key())))
                    .setInode(child));
          }
          return 0;
        });
  }

  public ReadReply shared(GetShared get) throws ErrorCodeException {
    long except = get.getExceptInode();
    requireAtMost(SLICES_MAX, get.getSlicesCount(), "slices");
    if (get.getListHolders()) {
      return SharedSliceIndex.listHolders(rows, fileSystem, get.getSlicesList(), EXTENTS_MAX);
    }
    ParticipateReply answer =
        SharedSliceIndex.findReferenced(
            rows,
            GetSharedSlices.newBuilder()
                .setFileSystem(fileSystem)
                .addAllSlices(get.getSlicesList())
                .build(),
            inode -> inode != except && SharedSliceIndex.exists(rows, fileSystem, inode));
    return ReadReply.newBuilder().addAllSlices(answer.getUsedList()).build();
  }

  private static void requireAtMost(int max, int count, String what) throws ErrorCodeException {
    if (count > max) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL, "at most %d %s at once, not %d".formatted(max, what, count));
    }
  }

  /**
   * Scans one page.
   *
   * @param after the key to resume after, without the prefix so that it cannot address another file
   *     system's rows
   * @param visitor processes a row and returns its number of extents
   */
  private ReadReply page(
      byte[] prefix,
      ByteString after,
      int rowsMax,
      ReadReply.Builder reply,
      ToIntFunction<RowView.Row> visitor) {
    byte[] last = after.isEmpty() ? null : ByteString.copyFrom(prefix).concat(after).toByteArray();
    int count = reply.getRowsScanned();
    int extents = 0;
    List<RowView.Row> some;
    do {
      some = rows.scan(prefix, last, ROWS_PER_SCAN);
      for (RowView.Row row : some) {
        last = row.key();
        extents += visitor.applyAsInt(row);
        if (++count == rowsMax || extents >= EXTENTS_MAX) {
          return reply
              .setRowsScanned(count)
              .setScanAfter(ByteString.copyFrom(last, prefix.length, last.length - prefix.length))
              .build();
        }
      }
    } while (some.size() == ROWS_PER_SCAN);
    return reply.setRowsScanned(count).build();
  }
}
