package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetContents;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.Xattr;
import io.curvefs.slice.ChunkLayout;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Reads inodes in bulk with their chunks and extended attributes. Files with many of either are
 * returned without them, which bounds the response. Single use.
 */
public final class InodeContentsReader {
  private static final int IDS_MAX = 1024;

  /** Limits for one inode. */
  private static final int CHUNKS_MAX = 16;

  private static final int EXTENTS_MAX = 4096;
  private static final int XATTR_BYTES_MAX = 128 << 10;

  /** A response ends with the inode that reaches this size. */
  private static final int REPLY_BYTES_MAX = 1 << 20;

  private static final int XATTRS_PER_SCAN = 16;

  /** A scan for chunks pays off for this many files whose ids are at most this far apart. */
  private static final int SCANNED_MIN = 4;

  private static final int GAP_MAX = 3;

  private final RowView rows;
  private final int fileSystem;
  private final NamespaceRows namespace;

  /** The first chunks that the last scan found, by inode, and the highest id that it covered. */
  private final Map<Long, byte[]> firstChunks = new HashMap<>();

  private long scannedUpTo;

  /** The inodes from the first of these up to, but excluding, the second have no xattrs. */
  private long noXattrsFrom;

  private long noXattrsUntil;

  /**
   * Creates the reader.
   *
   * @param rows a snapshot, so that each inode matches its chunks
   */
  public InodeContentsReader(RowView rows, int fileSystem) {
    this.rows = rows;
    this.fileSystem = fileSystem;
    this.namespace = new NamespaceRows(rows, fileSystem);
  }

  /**
   * Serves a request, fastest if its ids are in ascending order.
   *
   * @return null if a transaction is about to create one of the inodes
   */
  public @Nullable ReadReply read(GetContents get) throws ErrorCodeException {
    if (get.getIdsCount() < 1 || get.getIdsCount() > IDS_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "1 to " + IDS_MAX + " inodes at once, not " + get.getIdsCount());
    }
    long[] ids = new long[get.getIdsCount()];
    Arrays.setAll(ids, get::getIds);
    InodeBatchReader inodes = InodeBatchReader.read(rows, fileSystem, ids);
    ReadReply.Builder reply = ReadReply.newBuilder();
    int next = 0;
    for (int bytes = 0; next < ids.length && bytes < REPLY_BYTES_MAX; next++) {
      if (ids[next] > scannedUpTo) {
        scanFirstChunks(ids, next);
      }
      byte[] row = inodes.get(ids[next]);
      if (row != null) {
        InodeContents contents = contents(RowView.parse(row, Inode.parser()), get.getXattrs());
        bytes += contents.getSerializedSize();
        reply.addContents(contents);
      } else if (TransactionLocks.isHeld(rows, RowKeys.inode(fileSystem, ids[next]))) {
        return null;
      }
    }
    return reply.setIdsProcessed(next).build();
  }

  /**
   * Scans the chunks of files that were created together, which is several times faster than
   * looking each one up. The prefix keeps the scan out of rows that were deleted long ago.
   */
  private void scanFirstChunks(long[] ids, int first) {
    int last = first;
    while (last + 1 < ids.length
        && ids[last + 1] >= ids[last]
        && ids[last + 1] - ids[last] <= GAP_MAX
        && ids[last + 1] >>> Byte.SIZE == ids[first] >>> Byte.SIZE) {
      last++;
    }
    if (last - first + 1 < SCANNED_MIN) {
      return;
    }
    firstChunks.clear();
    scannedUpTo = ids[last];
    byte[] start = RowKeys.chunks(fileSystem, ids[first]);
    int limit = (int) (ids[last] - ids[first]) + 1;
    for (RowView.Row row : rows.scan(Arrays.copyOf(start, start.length - 1), start, limit)) {
      if (RowKeys.chunkIndexOf(row.key()) == 0) {
        firstChunks.put(RowKeys.inodeOf(row.key()), row.value());
      }
    }
  }

  private @Nullable Chunk chunk(Inode inode, int index) {
    byte[] scanned =
        index == 0 && inode.getPendingTruncationsCount() == 0
            ? firstChunks.get(inode.getId())
            : null;
    return scanned == null ? namespace.chunk(inode, index) : RowView.parse(scanned, Chunk.parser());
  }

  private InodeContents contents(Inode inode, boolean withXattrs) {
    InodeContents.Builder contents = InodeContents.newBuilder().setInode(inode);
    if (inode.getType() == FileType.REGULAR && !addChunks(contents, inode)) {
      contents.clearChunks().setChunksOmitted(true);
    }
    if (withXattrs && hasXattrs(inode.getId()) && !addXattrs(contents, inode.getId())) {
      contents.clearXattrs().setXattrsOmitted(true);
    }
    return contents.build();
  }

  /** Returns false if the chunks exceed the limits. */
  private boolean addChunks(InodeContents.Builder contents, Inode inode) {
    int count = ChunkLayout.chunkCount(inode.getLength());
    if (count > CHUNKS_MAX) {
      return false;
    }
    int extents = 0;
    for (int index = 0; index < count && extents <= EXTENTS_MAX; index++) {
      Chunk chunk = chunk(inode, index);
      if (chunk != null) {
        contents.addChunks(IndexedChunk.newBuilder().setIndex(index).setChunk(chunk));
        extents += chunk.getExtentsCount() + chunk.getBlocksCount();
      }
    }
    return extents <= EXTENTS_MAX;
  }

  /** Few inodes have xattrs, so one seek usually answers for many consecutive ids. */
  private boolean hasXattrs(long id) {
    if (id < noXattrsFrom || id >= noXattrsUntil) {
      List<RowView.Row> next =
          rows.scan(RowKeys.xattrs(fileSystem), RowKeys.xattrs(fileSystem, id), 1);
      noXattrsFrom = id;
      noXattrsUntil = next.isEmpty() ? Long.MAX_VALUE : RowKeys.inodeOf(next.get(0).key());
    }
    return id == noXattrsUntil;
  }

  /** Returns false if the xattrs exceed the limit. */
  private boolean addXattrs(InodeContents.Builder contents, long id) {
    int bytes = 0;
    byte[] after = null;
    List<RowView.Row> some;
    do {
      some = rows.scan(RowKeys.xattrs(fileSystem, id), after, XATTRS_PER_SCAN);
      for (RowView.Row row : some) {
        after = row.key();
        bytes += row.key().length + row.value().length;
        contents.addXattrs(
            Xattr.newBuilder()
                .setName(ByteString.copyFrom(RowKeys.nameOf(row.key())))
                .setValue(ByteString.copyFrom(row.value())));
      }
    } while (some.size() == XATTRS_PER_SCAN && bytes <= XATTR_BYTES_MAX);
    return bytes <= XATTR_BYTES_MAX;
  }
}
