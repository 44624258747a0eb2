package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SliceId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.SliceCopier;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.ReserveSlice;
import io.curvefs.proto.Slice;
import io.curvefs.slice.ExtentMergePlan;
import io.curvefs.slice.ImportedExtents;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.OptionalInt;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Merges small extents and reclaims the overwritten data in a chunk. In a chunk with many extents,
 * those that {@link ExtentMergePlan} selects are rewritten as one slice if that leaves far fewer
 * extents. Otherwise, if whole objects are hidden, the extents are trimmed to their visible parts,
 * which copies no data. Extents added concurrently still take precedence. Imported data is never
 * copied, so metaservers do not contact import sources. Single-threaded.
 *
 * <p>The new slice is registered as garbage before it is written, and unregistered by the entry
 * that uses it. So it is collected whenever it stays unused, for example because the chunk changed
 * or the leader failed.
 */
final class ChunkCompactor {
  /** A chunk with fewer extents is not rewritten. */
  static final int EXTENTS_MIN = 32;

  private static final long NO_RESERVATION = 0;

  private static final Logger log = LoggerFactory.getLogger(ChunkCompactor.class);

  private final ObjectStoreProvider stores;

  private final SliceCopier copy;

  ChunkCompactor(ObjectStoreProvider stores, SliceCopier copy) {
    this.copy = copy;
    this.stores = stores;
  }

  void compact(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileSystem fileSystem,
      LeaderState.TouchedChunk touched)
      throws IOException {
    NamespaceRows namespace = new NamespaceRows(group.rows(), fileSystem.getId());
    Inode inode = namespace.inode(touched.inode());
    Chunk chunk = inode == null ? null : namespace.chunk(inode, touched.index());
    if (chunk == null) {
      return;
    }
    List<Extent> visible =
        ImportedExtents.own(VisibleExtents.of(chunk.getExtentsList()).flattened());
    List<Extent> underlay = ImportedExtents.underlay(chunk.getExtentsList());
    Compaction work = new Compaction(group, leadership, fileSystem, touched, chunk, underlay);
    if (chunk.getExtentsCount() >= EXTENTS_MIN) {
      // A gap may show imported data, and each clone or snapshot would get its own copy.
      boolean keepsHoles = !underlay.isEmpty() || chunk.getShared();
      ExtentMergePlan plan =
          keepsHoles ? ExtentMergePlan.of(visible) : ExtentMergePlan.fillingSmallHoles(visible);
      if (plan.isCheapFor(chunk.getExtentsCount())
          && 2 * (underlay.size() + plan.extentsAfter()) <= chunk.getExtentsCount()) {
        rewrite(work, plan);
        return;
      }
    }
    if (!ReferencedObjectSet.of(visible).equals(ReferencedObjectSet.of(chunk.getExtentsList()))) {
      work.replace(visible, NO_RESERVATION);
    }
  }

  /** Copies the selected extents into a new slice. */
  private void rewrite(Compaction work, ExtentMergePlan plan) throws IOException {
    if (plan.copied().isEmpty()) {
      work.replace(plan.kept(), NO_RESERVATION);
      return;
    }
    long reserved = work.reserve();
    OptionalInt seconds = CompactionSliceTime.of(work.fileSystem, work.group.scheduler());
    if (seconds.isEmpty()) {
      log.warn(
          "group {}: compaction postponed because this server's clock is wrong", work.group.id());
      return;
    }
    if (!work.leadership.tryMarkUnsettled(reserved)) {
      log.info(
          "group {}: compaction postponed until the outcome of earlier compactions is known",
          work.group.id());
      return;
    }
    boolean mayBeCommitted = false;
    try {
      SliceId slice = SliceId.of(work.group.id(), reserved, seconds.getAsInt());
      List<Extent> placed = SliceCopier.remap(plan.copied(), slice);
      if (work.preregisterAsGarbage(placed, reserved)) {
        copy.write(
            stores.of(work.fileSystem),
            work.fileSystem.getUuid(),
            plan.copied(),
            slice,
            work::requireLeadership,
            work.inlineBlocks());
        mayBeCommitted = true;
        work.replace(Stream.concat(plan.kept().stream(), placed.stream()).toList(), reserved);
        mayBeCommitted = false;
      }
    } finally {
      if (!mayBeCommitted) {
        work.leadership.markSettled(reserved);
      }
    }
  }

  /**
   * One compaction attempt, with the chunk as it was read.
   *
   * @param underlay the imported extents, which stay; see {@link ImportedExtents#underlay}
   */
  private record Compaction(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileSystem fileSystem,
      LeaderState.TouchedChunk touched,
      Chunk chunk,
      List<Extent> underlay) {

    /** Returns the file's blocks that are not uploaded yet. All others are in the bucket. */
    SliceCopier.ObjectCache inlineBlocks() {
      InlineBlockRows rows = new InlineBlockRows(group.rows(), fileSystem.getId());
      return new SliceCopier.ObjectCache() {
        @Override
        public @Nullable ByteBuffer find(String key) {
          InlineBlock block =
              rows.block(
                  touched.inode().value(), ObjectKeys.parseBlock(key).orElseThrow().sliceId());
          return block != null && InlineBlocks.isIntact(block)
              ? block.getData().asReadOnlyByteBuffer()
              : null;
        }
      };
    }

    long reserve() throws IOException {
      return BlockingProposer.propose(
              group,
              leadership,
              LogEntry.newBuilder().setReserveSlice(ReserveSlice.getDefaultInstance()))
          .getNumber();
    }

    /**
     * Registers the objects that are about to be written as garbage.
     *
     * @return false if the file no longer exists
     */
    boolean preregisterAsGarbage(List<Extent> placed, long reservation) throws IOException {
      return propose(effect().setAnnounced(wholeSlice(placed)).setReservation(reservation));
    }

    /**
     * Returns the slice to which all extents belong. Together they reference each of its blocks.
     */
    private static Slice wholeSlice(List<Extent> placed) {
      return ReferencedObjectSet.of(placed).toSlices().get(0);
    }

    /**
     * Proposes to replace the chunk's extents.
     *
     * @param reservation the reservation of the new slice among the extents
     */
    void replace(List<Extent> after, long reservation) throws IOException {
      boolean replaced =
          propose(
              effect()
                  .addAllBefore(chunk.getExtentsList())
                  .addAllAfter(underlay)
                  .addAllAfter(after)
                  .setReservation(reservation));
      log.debug(
          "inode {} chunk {}: {} extents {} {}",
          touched.inode(),
          touched.index(),
          chunk.getExtentsCount(),
          replaced ? "became" : "changed concurrently and were not compacted to",
          underlay.size() + after.size());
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
          BlockingProposer.propose(group, leadership, LogEntry.newBuilder().setMutation(mutation));
      return outcome.getKind() == Outcome.Kind.APPLIED;
    }

    /**
     * Aborts the copy after a leader change, because the new leader may have collected the
     * registered objects.
     */
    void requireLeadership() throws IOException {
      if (group.leadership() != leadership) {
        throw new ErrorCodeException(ErrorCode.BUSY, "group " + group.id() + " has another leader");
      }
    }
  }
}
