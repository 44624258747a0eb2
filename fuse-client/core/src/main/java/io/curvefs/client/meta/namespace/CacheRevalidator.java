package io.curvefs.client.meta.namespace;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.cache.MetadataCache;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker.LeaseStamp;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.InodeRanges;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.GetVersions;
import io.curvefs.proto.InodeRange;
import io.curvefs.proto.RangeVersions;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.rpc.Deadline;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Puts cached metadata whose lease was lost under the group's current lease, one segment of inode
 * numbers at a time, when the segment is next used.
 *
 * <p>Invariant: a record gets a new epoch only if the leader has leased its inode in that epoch, at
 * a version that the inode already had when the record was read. Versions never repeat, so nothing
 * has changed in between, except the access time, which the response includes. Skipping a
 * revalidation only causes cache misses. Thread-safe.
 *
 * <p>Freeing the blocks of a large truncation keeps a file's version, so a revalidated {@code
 * st_blocks} stays too high until the inode is fetched again.
 */
final class CacheRevalidator {
  private static final int SEGMENT_INODES = InodeRanges.SIZE * InodeRanges.PER_REQUEST_MAX;

  /** A request has room for other partitions up to this size, because its caller is waiting. */
  private static final int SHARED_RANGES_MAX = 64;

  /** A segment that is forgotten costs one more scan of its cached records. */
  private static final int SEGMENTS_MAX = 1 << 14;

  private final MetaClient meta;
  private final MetadataCache cache;
  private final boolean usesLeases;
  private final Map<Segment, Revalidation> latest = new ConcurrentHashMap<>();

  /**
   * The inodes from the same position on in each of a group's partitions, which fill together.
   *
   * @param isBelowBase whether the position counts from the partition's start, not from its base
   */
  record Segment(RaftGroupId group, boolean isBelowBase, long position) {
    static Segment of(RaftGroupId group, InodeId inode) {
      boolean isBelowBase = inode.value() < InodeId.baseOf(inode.partition());
      long position = inode.value() - origin(inode.partition(), isBelowBase);
      return new Segment(group, isBelowBase, position & -SEGMENT_INODES);
    }

    private static long origin(int partition, boolean isBelowBase) {
      return isBelowBase ? (long) partition << InodeId.PARTITION_SHIFT : InodeId.baseOf(partition);
    }

    long startIn(int partition) {
      return origin(partition, isBelowBase) + position;
    }

    boolean contains(InodeId inode) {
      return equals(of(group, inode));
    }

    /** Written out, like {@link InodeId#equals}, because each use of the cache needs it. */
    @Override
    public boolean equals(@Nullable Object other) {
      return other instanceof Segment segment
          && segment.position == position
          && segment.isBelowBase == isBelowBase
          && segment.group.equals(group);
    }

    @Override
    public int hashCode() {
      return 31 * Long.hashCode(position / SEGMENT_INODES) + group.value();
    }
  }

  /** The progress of one segment in one epoch. It has one request in flight at a time. */
  private static final class Revalidation {
    final int epoch;
    final AtomicReference<@Nullable CompletableFuture<Boolean>> request = new AtomicReference<>();

    /** The ranges that are left, by partition; null before the first request has ended. */
    volatile @Nullable Map<Integer, List<InodeRange>> left;

    Revalidation(int epoch) {
      this.epoch = epoch;
    }

    boolean lacks(int partition) {
      Map<Integer, List<InodeRange>> ranges = left;
      return ranges == null || ranges.containsKey(partition);
    }
  }

  CacheRevalidator(MetaClient meta, MetadataCache cache, boolean usesLeases) {
    this.meta = meta;
    this.cache = cache;
    this.usesLeases = usesLeases;
  }

  /** Revalidates an inode's part of its segment, once in each epoch. */
  void beforeUse(InodeId inode) throws ErrorCodeException {
    if (!usesLeases) {
      return;
    }
    Segment segment = Segment.of(meta.groupOf(inode), inode);
    Revalidation last = latest.get(segment);
    if (last != null && meta.leases().isHeld(last.epoch, inode, 0)) {
      awaitPartition(segment, last, inode.partition());
      return;
    }
    int epoch = meta.leases().stamp(segment.group).epochForEntries(inode);
    if (!meta.leases().isHeld(epoch, inode, 0)) {
      return;
    }
    if (latest.size() >= SEGMENTS_MAX) {
      latest.clear();
    }
    Revalidation first =
        latest.merge(
            segment, new Revalidation(epoch), (old, next) -> old.epoch < epoch ? next : old);
    awaitPartition(segment, first, inode.partition());
  }

  /** A caller sends at most one request, because a whole segment of a large cache takes seconds. */
  private void awaitPartition(Segment segment, Revalidation progress, int partition)
      throws ErrorCodeException {
    while (progress.lacks(partition)) {
      CompletableFuture<Boolean> own = new CompletableFuture<>();
      CompletableFuture<Boolean> other = progress.request.compareAndExchange(null, own);
      if (other != null) {
        RpcFutures.await(meta.scheduler(), other);
        continue;
      }
      try {
        revalidate(segment, progress, partition);
      } catch (ErrorCodeException e) {
        progress.left = Map.of();
        // The children of a split have other segments.
        if (e.errorCode() != ErrorCode.WRONG_GROUP) {
          latest.remove(segment, progress);
          throw e;
        }
      } finally {
        progress.request.set(null);
        own.complete(true);
      }
    }
  }

  /** Revalidates a directory and the inodes in a cached page, which is served only with them. */
  void beforeListing(InodeId directory, ByteString after) throws ErrorCodeException {
    beforeUse(directory);
    DirectoryPage page = usesLeases ? cache.directories().page(directory, after, 0) : null;
    if (page != null) {
      for (DirectoryEntry entry : page.entries()) {
        beforeUse(new InodeId(entry.getDentry().getChild()));
      }
    }
  }

  /** Requests the ranges of one partition, and as many of the others as fit. */
  private void revalidate(Segment segment, Revalidation progress, int partition)
      throws ErrorCodeException {
    Map<Integer, List<InodeRange>> left = progress.left;
    List<InodeRange> lost =
        (left == null
                ? lostLeases(segment, progress.epoch).stream()
                : left.values().stream().flatMap(List::stream))
            .sorted(Comparator.comparing(range -> partitionOf(range) != partition))
            .toList();
    int own = (int) lost.stream().filter(range -> partitionOf(range) == partition).count();
    List<InodeRange> ranges =
        lost.subList(0, Math.min(lost.size(), Math.max(own, SHARED_RANGES_MAX)));
    if (!ranges.isEmpty()) {
      Deadline deadline = Deadline.in(meta.scheduler(), meta.reads().operationTimeout());
      ReadRequest.Builder request =
          ReadRequest.newBuilder().setGetVersions(GetVersions.newBuilder().addAllRanges(ranges));
      ReadResponse response =
          RpcFutures.await(
              meta.scheduler(), meta.reads().readLeased(segment.group, request, 0, deadline));
      for (int i = 0; i < ranges.size(); i++) {
        apply(ranges.get(i), response.reply().getVersions(i), response);
      }
    }
    progress.left =
        lost.stream()
            .skip(ranges.size())
            .collect(Collectors.groupingBy(CacheRevalidator::partitionOf));
  }

  private static int partitionOf(InodeRange range) {
    return (int) (range.getFirst() >>> InodeId.PARTITION_SHIFT);
  }

  /** Returns the inodes of a segment that have records from earlier epochs. */
  private List<InodeRange> lostLeases(Segment segment, int epoch) {
    Map<Long, BitSet> offsets = new TreeMap<>();
    Consumer<InodeId> add =
        inode ->
            offsets
                .computeIfAbsent(inode.value() & -InodeRanges.SIZE, first -> new BitSet())
                .set((int) (inode.value() % InodeRanges.SIZE));
    List<Integer> groups = meta.fileSystem().getPartitionGroupsList();
    BitSet partitions = new BitSet();
    for (int partition = 0; partition < groups.size(); partition++) {
      long start = segment.startIn(partition);
      if (groups.get(partition) == segment.group.value()
          && segment.contains(new InodeId(start + 1))) {
        partitions.set(partition);
        for (long first = start; first < start + SEGMENT_INODES; first += InodeRanges.SIZE) {
          cache.inodes().forEachLostLease(first, epoch, add);
        }
      }
    }
    cache
        .directories()
        .forEachLostLease(id -> segment.contains(id) && partitions.get(id.partition()), epoch, add);
    List<InodeRange> ranges = new ArrayList<>();
    offsets.forEach(
        (first, bits) ->
            ranges.add(
                InodeRange.newBuilder()
                    .setFirst(first)
                    .setOffsets(ByteString.copyFrom(bits.toByteArray()))
                    .build()));
    return ranges;
  }

  private void apply(InodeRange range, RangeVersions runs, ReadResponse response) {
    BitSet requested = BitSet.valueOf(range.getOffsets().toByteArray());
    long version = 0;
    long read = 0;
    int offset = 0;
    for (int run = 0; run < runs.getLengthsCount(); run++) {
      version += runs.getDeltas(run);
      read += run < runs.getReadDeltasCount() ? runs.getReadDeltas(run) : 0;
      for (int end = offset + runs.getLengths(run); offset < end; offset++) {
        if (version != 0 && requested.get(offset)) {
          InodeId inode = new InodeId(range.getFirst() + offset);
          if (read != 0) {
            cache.inodes().applyRead(inode, Timestamp.newBuilder().setSeconds(read).build());
          }
          LeaseStamp leased = response.leased(inode);
          if (leased != null) {
            cache.revalidate(inode, version, leased);
          }
        }
      }
    }
  }
}
