package io.curvefs.metaserver.group;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.InodeRanges;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.state.ProtobufFieldReader;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeRange;
import io.curvefs.proto.RangeVersions;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Serves GET_VERSIONS for one leader term. All mounts of a job ask for the same ranges at once, so
 * a range is read once and shared until one of its inodes changes.
 *
 * <p>Row locks need no check: an inode that a prepared transaction changes is not leased, and a
 * version without a lease means nothing. Thread-safe.
 */
public final class InodeVersionReader {
  /** About 10 million files that were written in bulk, for each GiB of heap. */
  private static final long CACHED_BYTES_MAX = Runtime.getRuntime().maxMemory() / 64;

  /** The heap that a snapshot takes, and that each of its runs adds. */
  private static final int SNAPSHOT_BYTES = 400;

  private static final int RUN_BYTES = 16;

  private final RowView rows;
  private final InodeLeaseTable leases;
  private final Map<RangeKey, Snapshot> snapshots = new ConcurrentHashMap<>();
  private final AtomicLong cachedBytes = new AtomicLong();

  private record RangeKey(int fileSystem, long first) {}

  /**
   * The versions of a range. An inode that was created later may be missing.
   *
   * @param linked the offsets of the inodes that {@linkplain #isLeasable can be leased}
   */
  private record Snapshot(long readTimestamp, BitSet linked, RangeVersions versions) {
    int bytes() {
      return SNAPSHOT_BYTES
          + RUN_BYTES * versions.getLengthsCount()
          + Long.BYTES * versions.getReadDeltasCount();
    }
  }

  InodeVersionReader(RowView rows, InodeLeaseTable leases) {
    this.rows = rows;
    this.leases = leases;
  }

  /** Leases the requested inodes and returns their versions. Call after a read barrier. */
  public ReadReply read(ReadRequest request) throws ErrorCodeException {
    List<InodeRange> ranges = request.getGetVersions().getRangesList();
    if (ranges.size() > InodeRanges.PER_REQUEST_MAX
        || !ranges.stream().allMatch(InodeVersionReader::isValid)) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST,
          "expected at most %s aligned ranges of %s inodes"
              .formatted(InodeRanges.PER_REQUEST_MAX, InodeRanges.SIZE));
    }
    int fileSystem = request.getTarget().getFileSystem();
    ReadReply.Builder reply = ReadReply.newBuilder().setLease(request.getLease());
    for (InodeRange range : ranges) {
      Snapshot snapshot = snapshot(new RangeKey(fileSystem, range.getFirst()));
      BitSet offsets = BitSet.valueOf(range.getOffsets().toByteArray());
      offsets.and(snapshot.linked);
      leases
          .leaseRange(
              request.getLease(), snapshot.readTimestamp, fileSystem, range.getFirst(), offsets)
          .forEach(inode -> reply.addNotLeased(inode.value()));
      reply.addVersions(snapshot.versions);
    }
    return reply.build();
  }

  /** Call it after a change that keeps an inode's version. */
  void forget(int fileSystem, long inode) {
    Snapshot dropped = snapshots.remove(new RangeKey(fileSystem, inode & -InodeRanges.SIZE));
    if (dropped != null) {
      cachedBytes.addAndGet(-dropped.bytes());
    }
  }

  private static boolean isValid(InodeRange range) {
    return range.getFirst() >= 0
        && range.getFirst() % InodeRanges.SIZE == 0
        && range.getOffsets().size() <= InodeRanges.SIZE / Byte.SIZE;
  }

  private Snapshot snapshot(RangeKey key) {
    if (cachedBytes.get() > CACHED_BYTES_MAX) {
      cachedBytes.set(0);
      snapshots.clear();
    }
    InodeId member = new InodeId(key.first + 1);
    return snapshots.compute(
        key,
        (same, known) -> {
          if (known != null
              && leases.isRangeUnchanged(key.fileSystem, member, known.readTimestamp)) {
            return known;
          }
          Snapshot current = scan(key);
          cachedBytes.addAndGet(current.bytes() - (known == null ? 0 : known.bytes()));
          return current;
        });
  }

  private Snapshot scan(RangeKey range) {
    long readTimestamp = leases.readTimestamp();
    long[] versions = new long[InodeRanges.SIZE];
    long[] reads = new long[InodeRanges.SIZE];
    BitSet linked = new BitSet(InodeRanges.SIZE);
    byte[] key = RowKeys.inode(range.fileSystem, range.first);
    for (RowView.Row row : rows.scan(Arrays.copyOf(key, key.length - 1), null, InodeRanges.SIZE)) {
      ByteString inode = UnsafeByteOperations.unsafeWrap(row.value());
      if (isLeasable(inode)) {
        int offset = (int) (RowKeys.inodeOf(row.key()) - range.first);
        linked.set(offset);
        versions[offset] = ProtobufFieldReader.of(inode, Inode.VERSION_FIELD_NUMBER);
        long atime = ProtobufFieldReader.seconds(inode, Inode.ATIME_FIELD_NUMBER);
        reads[offset] =
            atime > ProtobufFieldReader.seconds(inode, Inode.CTIME_FIELD_NUMBER) ? atime : 0;
      }
    }
    return new Snapshot(readTimestamp, linked, runsOf(versions, reads));
  }

  /** Whether a stored inode has a name and no pending mark. */
  public static boolean isLeasable(ByteString inode) {
    return ProtobufFieldReader.of(inode, Inode.NLINK_FIELD_NUMBER) > 0
        && ProtobufFieldReader.of(inode, Inode.PENDING_FIELD_NUMBER) == 0;
  }

  private static RangeVersions runsOf(long[] versions, long[] reads) {
    boolean hasReads = Arrays.stream(reads).anyMatch(seconds -> seconds != 0);
    RangeVersions.Builder runs = RangeVersions.newBuilder();
    int start = 0;
    for (int end = 1; end <= versions.length; end++) {
      if (end == versions.length
          || versions[end] != versions[start]
          || reads[end] != reads[start]) {
        runs.addLengths(end - start)
            .addDeltas(versions[start] - (start == 0 ? 0 : versions[start - 1]));
        if (hasReads) {
          runs.addReadDeltas(reads[start] - (start == 0 ? 0 : reads[start - 1]));
        }
        start = end;
      }
    }
    return runs.build();
  }
}
