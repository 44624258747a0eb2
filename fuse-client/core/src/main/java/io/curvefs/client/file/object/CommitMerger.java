package io.curvefs.client.file.object;

import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.object.AppendCopier.CopyFailedException;
import io.curvefs.client.file.object.RangeMap.Part;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.ExpectedExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.InlineBlock;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.VisibleExtents;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Redoes one commit on top of another mount's change of the same range. <b>A byte that equals its
 * base keeps the file's current value, and any other gets this mount's.</b> Not thread-safe.
 *
 * <p>If the changed bytes form few runs, the others are cut out of the commit's extents, after
 * which no further change can conflict with them. Otherwise the merged data is uploaded as a
 * <i>patch</i> on top of those extents, and the commit expects the data that it was merged with.
 * Each attempt allows more runs, so that a busy host cannot starve this one.
 */
final class CommitMerger {
  private static final Logger log = LoggerFactory.getLogger(CommitMerger.class);

  private static final int ATTEMPTS_MAX = 64;
  private static final int FIRST_RUNS_MAX = 64;
  private static final int RUNS_MAX = 1 << 16;

  /** How much is compared at a time. */
  private static final int STEP_BYTES = 1 << 20;

  private final ObjectIoContext store;
  private final InodeId inode;
  private final WriteOverlay overlay;
  private final PendingCommit commit;

  /** The patches that only the latest attempt names. */
  private final List<String> patchKeys = new ArrayList<>();

  private int attempts;
  private int runsLeft;
  private boolean hasLostBase;

  CommitMerger(ObjectIoContext store, InodeId inode, WriteOverlay overlay, PendingCommit commit) {
    this.store = store;
    this.inode = inode;
    this.overlay = overlay;
    this.commit = commit;
  }

  /** Fails if the commit would undo a change with which it cannot be merged. */
  void requireMergeable() throws ErrorCodeException {
    if (commit.bases().hasUnknownConflict(overlay.served())) {
      throw baseLost();
    }
  }

  private ErrorCodeException baseLost() {
    return new ErrorCodeException(
        ErrorCode.EIO,
        "another host has written to the same range of inode "
            + inode
            + ", and the earlier data that a merge needs is gone: lock the range, or give each host"
            + " whole pages");
  }

  /**
   * Rewrites the request after the metaserver has rejected it with OVERWRITTEN.
   *
   * @throws ErrorCodeException EIO if a base is no longer known
   */
  void merge() throws ErrorCodeException, CopyFailedException {
    commit.request().setRepeated(false); // no attempt was applied
    while (true) {
      deletePatches();
      if (attempts == ATTEMPTS_MAX) {
        throw new CopyFailedException(FileIo.keepsChanging(inode));
      }
      runsLeft = Math.min(RUNS_MAX, FIRST_RUNS_MAX << (4 * Math.min(3, attempts++)));
      try {
        rewriteRequest();
        break;
      } catch (IOException | CompletionException e) {
        if (!isGone(e)) { // otherwise the file has changed again
          throw new CopyFailedException(e);
        }
      }
    }
    if (hasLostBase) {
      deletePatches();
      throw baseLost();
    }
  }

  private static boolean isGone(Exception failure) {
    return failure instanceof ObjectStoreException refused
        ? refused.kind() == ObjectStoreException.Kind.NOT_FOUND
        : failure instanceof ImportedReadException imported && imported.isStale();
  }

  private void deletePatches() {
    try {
      if (!patchKeys.isEmpty()) {
        store.objects().delete(List.copyOf(patchKeys));
      }
    } catch (ObjectStoreException e) {
      log.debug("inode {}: unused objects are left to 'curvefs gc': {}", inode, e.getMessage());
    }
    patchKeys.clear();
  }

  private void rewriteRequest() throws IOException {
    CommitExtents.Builder request = commit.request().clearChunks().clearInlineBlocks();
    ExpectedExtents.Builder expected = ExpectedExtents.newBuilder().setVersion(-1);
    for (int index : commit.blocks().stream().map(PendingBlock::chunk).distinct().toList()) {
      ChunkMerge chunk = new ChunkMerge(index);
      chunk.run();
      ChunkExtents.Builder added = ChunkExtents.newBuilder().setIndex(index);
      if (added.addAllExtents(chunk.extents()).getExtentsCount() > 0) {
        request.addChunks(added);
      }
      expected.addChunks(ChunkExtents.newBuilder().setIndex(index).addAllExtents(chunk.expected));
    }
    Set<Long> slices = new HashSet<>();
    request
        .getChunksList()
        .forEach(chunk -> chunk.getExtentsList().forEach(one -> slices.add(one.getSlice())));
    for (PendingBlock block : commit.blocks()) {
      InlineBlock inline = block.inline();
      if (inline != null && slices.contains(inline.getSlice())) {
        request.addInlineBlocks(inline);
      }
    }
    request.setExpected(expected);
  }

  /** Returns the data of a range of a chunk. */
  private byte[] read(VisibleExtents extents, int from, int to) throws IOException {
    byte[] data = new byte[to - from];
    for (Extent piece : extents.extentsIn(from, to)) {
      for (int done = 0; done < piece.getLength(); ) {
        int at = piece.getSliceOffset() + done;
        SliceBlockId id = ExtentBlocks.at(inode, piece, at);
        int within = at % ChunkLayout.BLOCK_BYTES;
        int count = Math.min(piece.getLength() - done, id.length() - within);
        ByteBuffer part = ByteBuffer.wrap(data, piece.getChunkOffset() - from + done, count);
        if (!overlay.readPending(id, within, part)) {
          store.cache().read(ReadMode.WHOLE, id, within, part);
        }
        done += count;
      }
    }
    return data;
  }

  /** One attempt for one chunk. All offsets are within the chunk. */
  private final class ChunkMerge {
    private final int index;
    private final List<Extent> written = new ArrayList<>();
    private final List<Extent> expected = new ArrayList<>();
    private final RangeMap<Boolean> isCut = new RangeMap<>(false);
    private final List<Extent> patches = new ArrayList<>();

    /** The patch that is not uploaded yet, and its extents without their slice. */
    private final ByteArrayOutputStream patch = new ByteArrayOutputStream();

    private final List<Extent.Builder> inPatch = new ArrayList<>();

    ChunkMerge(int index) {
      this.index = index;
      commit.blocks().stream()
          .filter(block -> block.chunk() == index)
          .forEach(block -> written.addAll(block.extents()));
    }

    void run() throws IOException {
      List<Extent> bases = commit.bases().extents(index);
      if (bases.isEmpty()) {
        return;
      }
      List<Extent> stored = new ArrayList<>();
      for (IndexedChunk chunk : store.meta().reads().chunks(inode, index, 1).getChunksList()) {
        if (chunk.getIndex() == index) {
          stored.addAll(chunk.getChunk().getExtentsList());
        }
      }
      VisibleExtents current = VisibleExtents.of(stored);
      VisibleExtents served = VisibleExtents.of(bases);
      VisibleExtents own = VisibleExtents.of(written);
      RangeMap<Boolean> differs = new RangeMap<>(false);
      for (Extent base : bases) {
        for (Extent piece : current.withHoles(base.getChunkOffset(), end(base))) {
          if (VisibleExtents.hasSameData(base, piece)) {
            expected.add(piece);
          } else {
            differs.put(piece.getChunkOffset(), end(piece), true);
          }
        }
      }
      for (Part<Boolean> part : differs.within(0, ChunkLayout.CHUNK_BYTES)) {
        for (int from = (int) part.begin(); part.value() && from < part.end(); from += STEP_BYTES) {
          int to = (int) Math.min(part.end(), from + STEP_BYTES);
          byte[] base = readBase(served, from, to);
          if (base != null
              && mergeRange(from, base, read(own, from, to), read(current, from, to))) {
            expected.addAll(current.withHoles(from, to));
          }
        }
      }
      uploadPatch();
    }

    /** Without a notice of the range, it is compaction that has replaced a missing object. */
    private byte @Nullable [] readBase(VisibleExtents served, int from, int to) throws IOException {
      try {
        return read(served, from, to);
      } catch (IOException e) {
        if (!isGone(e)) {
          throw e;
        }
        long start = (long) index * ChunkLayout.CHUNK_BYTES;
        hasLostBase |= overlay.served().isOverwritten(start + from, start + to);
        return null;
      }
    }

    /** Returns whether the result depends on the current data. */
    private boolean mergeRange(int from, byte[] base, byte[] own, byte[] current)
        throws IOException {
      int runs = 0;
      boolean undoes = false;
      for (int i = 0; i < own.length; i++) {
        if (own[i] != base[i]) {
          runs += i == 0 || own[i - 1] == base[i - 1] ? 1 : 0;
          current[i] = own[i];
        }
        undoes |= current[i] != own[i];
      }
      if (!undoes) {
        return true;
      }
      commit.blocks().forEach(PendingBlock::markMerged);
      if (runs > runsLeft) {
        addToPatch(from, current);
        return true;
      }
      runsLeft -= runs;
      for (int at = 0; at < own.length; ) {
        int same = Arrays.mismatch(own, at, own.length, base, at, own.length);
        int end = same < 0 ? own.length : at + same;
        isCut.put(from + at, from + end, true);
        at = end;
        while (at < own.length && own[at] != base[at]) {
          at++;
        }
      }
      return false;
    }

    private void addToPatch(int from, byte[] data) throws IOException {
      if (patch.size() + data.length > ChunkLayout.BLOCK_BYTES) {
        uploadPatch();
      }
      inPatch.add(
          Extent.newBuilder()
              .setChunkOffset(from)
              .setLength(data.length)
              .setSliceOffset(patch.size()));
      patch.writeBytes(data);
    }

    private void uploadPatch() throws IOException {
      if (inPatch.isEmpty()) {
        return;
      }
      SliceBlockId id = new SliceBlockId(store.sliceIds().next().value(), 0, patch.size());
      patchKeys.add(store.key(id));
      store.scheduler().join(store.upload(id, List.of(ByteBuffer.wrap(patch.toByteArray()))));
      inPatch.forEach(
          extent -> patches.add(extent.setSlice(id.slice()).setSliceLength(id.length()).build()));
      inPatch.clear();
      patch.reset();
    }

    /** Returns the extents to commit, oldest first. */
    List<Extent> extents() {
      List<Extent> extents = new ArrayList<>();
      for (Extent extent : written) {
        for (Part<Boolean> part : isCut.within(extent.getChunkOffset(), end(extent))) {
          if (!part.value()) {
            extents.add(VisibleExtents.part(extent, (int) part.begin(), (int) part.end()));
          }
        }
      }
      extents.addAll(patches);
      return extents;
    }
  }

  private static int end(Extent extent) {
    return extent.getChunkOffset() + extent.getLength();
  }
}
