package io.curvefs.metaserver.reclaim;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.SliceId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.partition.Namespace;
import io.curvefs.objectstore.SliceCopy;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.ReserveSlice;
import io.curvefs.proto.Slice;
import io.curvefs.slice.BlockSet;
import io.curvefs.slice.Overlay;
import io.curvefs.time.WallClock;
import java.io.IOException;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets go of what is hidden in a chunk. One with many extents is written anew as one slice, if far
 * fewer will do; in others, extents that hide whole objects of others are cut to what is visible,
 * which copies nothing. Extents that were added meanwhile stay on top. One thread.
 *
 * <p>The new slice is announced as garbage before it is written, and stops being it in the entry
 * that uses it. So it is collected whenever it is not used: because the chunk has changed, or the
 * leader has died.
 */
final class Compactor {
  /** A chunk with fewer extents is not written anew. */
  static final int EXTENTS_MIN = 32;

  /**
   * So many bytes are copied for each extent that goes. Who writes here and there in a large file
   * would else have all of it copied again and again.
   */
  static final int BYTES_PER_EXTENT = 128 << 10;

  private static final long NO_RESERVATION = 0;

  private static final Logger log = LoggerFactory.getLogger(Compactor.class);

  private final ObjectStores stores;

  private final SliceCopy copy = new SliceCopy();

  Compactor(ObjectStores stores) {
    this.stores = stores;
  }

  void compact(
      DataGroup group,
      Leadership leadership,
      FileSystem fileSystem,
      Leadership.TouchedChunk touched)
      throws IOException {
    Namespace namespace = new Namespace(group.rows(), fileSystem.getId());
    Inode inode = namespace.inode(touched.inode());
    Chunk chunk = inode == null ? null : namespace.chunk(inode, touched.index());
    if (chunk == null) {
      return;
    }
    List<Extent> visible = Overlay.of(chunk.getExtentsList()).flattened();
    Compaction work = new Compaction(group, leadership, fileSystem, touched, chunk);
    boolean many = chunk.getExtentsCount() >= EXTENTS_MIN;
    long bytes = visible.stream().mapToLong(Extent::getLength).sum();
    boolean pays = bytes <= (long) chunk.getExtentsCount() * BYTES_PER_EXTENT;
    if (many && pays && 2 * islands(visible) <= chunk.getExtentsCount()) {
      rewrite(work, visible);
    } else if (!BlockSet.of(visible).equals(BlockSet.of(chunk.getExtentsList()))) {
      work.replace(visible, NO_RESERVATION);
    }
  }

  /**
   * How many extents it takes to say where there is data: else each change would copy all of it.
   */
  private static int islands(List<Extent> visible) {
    int count = 0;
    int end = -1;
    for (Extent piece : visible) {
      count += piece.getChunkOffset() == end ? 0 : 1;
      end = piece.getChunkOffset() + piece.getLength();
    }
    return count;
  }

  /** Gives what is visible a slice of its own. */
  private void rewrite(Compaction work, List<Extent> visible) throws IOException {
    if (visible.isEmpty()) {
      work.replace(List.of(), NO_RESERVATION);
      return;
    }
    long reserved = work.reserve();
    if (!work.leadership.unsettled(reserved)) {
      log.info(
          "group {}: compaction postponed until the outcome of earlier compactions is known",
          work.group.id());
      return;
    }
    boolean mayComeIntoUse = false;
    try {
      SliceId slice = SliceId.of(work.group.id(), reserved, WallClock.SYSTEM.idSeconds());
      List<Extent> placed = SliceCopy.placed(visible, slice);
      if (work.announce(placed, reserved)) {
        copy.write(
            stores.of(work.fileSystem),
            work.fileSystem.getUuid(),
            visible,
            slice,
            work::requireLeadership);
        mayComeIntoUse = true;
        work.replace(placed, reserved);
        mayComeIntoUse = false;
      }
    } finally {
      if (!mayComeIntoUse) {
        work.leadership.settled(reserved);
      }
    }
  }

  /** A chunk as it was read, and what happens to it. */
  private record Compaction(
      DataGroup group,
      Leadership leadership,
      FileSystem fileSystem,
      Leadership.TouchedChunk touched,
      Chunk chunk) {

    long reserve() throws IOException {
      return Proposals.propose(
              group,
              leadership,
              LogEntry.newBuilder().setReserveSlice(ReserveSlice.getDefaultInstance()))
          .getNumber();
    }

    /**
     * Makes garbage of the objects that are going to be written.
     *
     * @return false when the file is gone
     */
    boolean announce(List<Extent> placed, long reservation) throws IOException {
      return propose(effect().setAnnounced(wholeSlice(placed)).setReservation(reservation));
    }

    /** The slice that all extents are of; they refer to each of its blocks. */
    private static Slice wholeSlice(List<Extent> placed) {
      return BlockSet.of(placed).toSlices().get(0);
    }

    /**
     * @param reservation of the new slice among the extents
     */
    void replace(List<Extent> after, long reservation) throws IOException {
      boolean replaced =
          propose(
              effect()
                  .addAllBefore(chunk.getExtentsList())
                  .addAllAfter(after)
                  .setReservation(reservation));
      log.debug(
          "inode {} chunk {}: {} extents {} {}",
          touched.inode(),
          touched.index(),
          chunk.getExtentsCount(),
          replaced ? "became" : "changed concurrently and were not compacted to",
          after.size());
    }

    private ReplaceExtents.Builder effect() {
      return ReplaceExtents.newBuilder()
          .setInode(touched.inode().value())
          .setIndex(touched.index());
    }

    private boolean propose(ReplaceExtents.Builder effect) throws IOException {
      Mutation.Builder mutation =
          Mutation.newBuilder()
              .setFileSystem(fileSystem.getId())
              .addEffects(Effect.newBuilder().setReplaceExtents(effect));
      Outcome outcome =
          Proposals.propose(group, leadership, LogEntry.newBuilder().setMutation(mutation));
      return outcome.getKind() == Outcome.Kind.APPLIED;
    }

    /** Another leader may have collected what was announced: write no more of it. */
    void requireLeadership() throws IOException {
      if (group.leadership() != leadership) {
        throw new RefusedException(Refusal.BUSY, "group " + group.id() + " has another leader");
      }
    }
  }
}
