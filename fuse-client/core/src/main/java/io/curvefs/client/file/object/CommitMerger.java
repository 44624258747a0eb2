package io.curvefs.client.file.object;

import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.OtherWrites;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.file.object.AppendCopier.CopyFailedException;
import io.curvefs.client.file.object.RangeMap.Part;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.ExpectedExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ServedSpans;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.WritesSince;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.FileSpans;
import io.curvefs.slice.VisibleExtents;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.Serial;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletionException;
import java.util.stream.Collectors;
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
 *
 * <p>The data of other mounts' pending marks is not current data yet, so the commit first waits for
 * it. If further marks have followed, it cuts all unchanged bytes instead where it can, so that
 * their blocks lose only the changed ones.
 */
final class CommitMerger {
  private static final Logger log = LoggerFactory.getLogger(CommitMerger.class);

  private static final int ATTEMPTS_MAX = 64;
  private static final int FIRST_RUNS_MAX = 64;
  private static final int RUNS_MAX = 1 << 16;

  /** Well below the number of ranges that a chunk's history keeps for pending marks. */
  private static final int RUNS_OVER_MARKS_MAX = 1 << 14;

  /** How much is compared at a time. */
  private static final int STEP_BYTES = 1 << 20;

  private static final int PAGE = PageChecksums.PAGE_BYTES;

  private final ObjectIoContext store;
  private final InodeId inode;
  private final WriteOverlay overlay;
  private final PendingCommit commit;

  /** The patches that only the latest attempt names. */
  private final List<String> patchKeys = new ArrayList<>();

  private int attempts;
  private int runsLeft;
  private boolean hasLostBase;
  private Inode file = Inode.getDefaultInstance();

  /** The other mounts' marks that this attempt has found, unless they are lost. */
  private List<PendingWrite> marks = List.of();

  /** The commit must be repeated once other mounts' marks have ended. */
  static final class MarksPendingException extends Exception {
    @Serial private static final long serialVersionUID = 1;

    private final transient List<PendingWrite> marks;

    MarksPendingException(List<PendingWrite> marks) {
      super(null, null, false, false);
      this.marks = marks;
    }

    List<PendingWrite> marks() {
      return marks;
    }
  }

  /** The commit would undo another mount's change, because a base is no longer known. */
  static final class BaseLostException extends Exception {
    @Serial private static final long serialVersionUID = 1;

    private final transient Timestamp mtime;

    BaseLostException(Timestamp mtime) {
      super(null, null, false, false);
      this.mtime = mtime;
    }

    /** Returns the file's modification time without the commit. */
    Timestamp mtime() {
      return mtime;
    }
  }

  CommitMerger(ObjectIoContext store, InodeId inode, WriteOverlay overlay, PendingCommit commit) {
    this.store = store;
    this.inode = inode;
    this.overlay = overlay;
    this.commit = commit;
  }

  /** Rewrites the request after the metaserver has rejected it with OVERWRITTEN. */
  void merge() throws CopyFailedException, MarksPendingException, BaseLostException {
    commit.request().setRepeated(false); // no attempt was applied
    while (true) {
      deletePatches();
      if (attempts == ATTEMPTS_MAX) {
        throw new CopyFailedException(FileIo.keepsChanging(inode));
      }
      if (commit.blocks().get(0).isFinal()) {
        throw new MarksPendingException(List.of()); // it was marked meanwhile, so build it anew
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
      throw new BaseLostException(file.getMtime());
    }
  }

  /** Omits the writes that may follow another host's sync, which only late notices can show. */
  private CommitBases basesToMerge() throws ErrorCodeException {
    if (!overlay.served().hasUnwatchedWrites()) {
      return commit.bases();
    }
    store.meta().watches().awaitCurrent(inode);
    return commit.bases().unordered(overlay.served(), store.meta().watches().isCurrent(inode));
  }

  /**
   * Finds the marks whose data the merge must preserve, and returns the writers of the others. A
   * mark that is left after a wait for it is lost.
   */
  private List<Long> findMarks() throws MarksPendingException {
    PendingBlock first = commit.blocks().get(0);
    Map<Boolean, List<PendingWrite>> isIgnored =
        file.getPendingList().stream()
            .filter(mark -> !mark.getAppended())
            .collect(
                Collectors.partitioningBy(
                    mark ->
                        store.meta().pendingWrites().holds(mark.getWriter())
                            || first.predecessors().stream()
                                .anyMatch(awaited -> isSame(awaited, mark))));
    marks = isIgnored.getOrDefault(false, List.of());
    if (!marks.isEmpty() && first.mergeWaits() == 0) {
      throw awaitMarks();
    }
    runsLeft = marks.isEmpty() ? runsLeft : RUNS_OVER_MARKS_MAX;
    return isIgnored.getOrDefault(true, List.of()).stream().map(PendingWrite::getWriter).toList();
  }

  private static boolean isSame(PendingWrite a, PendingWrite b) {
    return a.getWriter() == b.getWriter() && a.getSequence() == b.getSequence();
  }

  private MarksPendingException awaitMarks() {
    return new MarksPendingException(
        file.getPendingList().stream()
            .filter(mark -> !mark.getAppended())
            .filter(mark -> !store.meta().pendingWrites().holds(mark.getWriter()))
            .toList());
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

  private void rewriteRequest() throws IOException, MarksPendingException {
    CommitBases bases = basesToMerge();
    CommitExtents.Builder request = commit.request().clearChunks().clearInlineBlocks();
    ExpectedExtents.Builder expected = ExpectedExtents.newBuilder().setVersion(-1);
    ServedSpans.Builder served = null;
    FileSpans spans = new FileSpans();
    for (int index : commit.blocks().stream().map(PendingBlock::chunk).distinct().toList()) {
      ChunkMerge chunk = new ChunkMerge(index, bases);
      if (!chunk.bases.isEmpty()) {
        ReadReply reply = store.meta().reads().chunks(inode, index, 1);
        if (served == null) {
          file = reply.getInodes(0);
          served = ServedSpans.newBuilder().setVersion(file.getDataVersion());
          served.addAllIgnoredWriters(findMarks());
        }
        chunk.run(reply);
      }
      ChunkExtents added = chunk.extents();
      if (added.getExtentsCount() > 0) {
        request.addChunks(added);
      }
      expected.addChunks(ChunkExtents.newBuilder().setIndex(index).addAllExtents(chunk.expected));
      chunk.expected.forEach(extent -> spans.add(FileSpans.of(index, extent)));
    }
    if (served != null && !spans.toList().isEmpty()) {
      expected.setServed(served.addAllSpans(spans.toList()));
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
    private final List<Part<WriteOrigin>> bases;
    private final List<Extent> knownBases;
    private final List<PendingBlock> blocks;
    private final List<Extent> expected = new ArrayList<>();
    private final RangeMap<Boolean> isCut = new RangeMap<>(false);
    private final List<Extent> patches = new ArrayList<>();

    /** The patch that is not uploaded yet, and its extents without their slice. */
    private final ByteArrayOutputStream patch = new ByteArrayOutputStream();

    private final List<Extent.Builder> inPatch = new ArrayList<>();

    /** The ranges without a base in which a write(2) would replace other data. */
    private final List<Part<WriteOrigin>> replaced = new ArrayList<>();

    /** The same for mapped pages. */
    private final List<Part<WriteOrigin>> replacedByPages = new ArrayList<>();

    ChunkMerge(int index, CommitBases all) {
      this.index = index;
      this.bases = all.chunks().getOrDefault(index, List.of());
      this.knownBases = all.extents(index);
      this.blocks = commit.blocks().stream().filter(block -> block.chunk() == index).toList();
    }

    void run(ReadReply reply) throws IOException, MarksPendingException {
      List<Extent> stored = new ArrayList<>();
      for (IndexedChunk chunk : reply.getChunksList()) {
        if (chunk.getIndex() == index) {
          stored.addAll(chunk.getChunk().getExtentsList());
        }
      }
      VisibleExtents current = VisibleExtents.of(stored);
      VisibleExtents served = VisibleExtents.of(knownBases);
      VisibleExtents own =
          VisibleExtents.of(blocks.stream().flatMap(block -> block.extents().stream()).toList());
      RangeMap<Boolean> differs = new RangeMap<>(false);
      for (Extent base : knownBases) {
        for (Extent piece : current.withHoles(base.getChunkOffset(), end(base))) {
          if (marks.isEmpty() && VisibleExtents.hasSameData(base, piece)) {
            expected.add(piece);
          } else {
            differs.put(piece.getChunkOffset(), end(piece), true);
          }
        }
      }
      RangeMap<Boolean> isGone = new RangeMap<>(false);
      for (Part<Boolean> part : differs.within(0, ChunkLayout.CHUNK_BYTES)) {
        for (int from = (int) part.begin(); part.value() && from < part.end(); from += STEP_BYTES) {
          int to = (int) Math.min(part.end(), from + STEP_BYTES);
          byte[] base = readBase(served, from, to);
          if (base == null) {
            isGone.put(start() + from, start() + to, true);
          } else if (!marks.isEmpty()) {
            cutOverMarks(from, base, read(own, from, to));
          } else if (mergeRange(from, base, read(own, from, to), read(current, from, to))) {
            expected.addAll(current.withHoles(from, to));
          }
        }
      }
      for (Part<WriteOrigin> base : bases) {
        for (Part<Boolean> part : isGone.within(base.begin(), base.end())) {
          if (part.value() || base.value().slice() == null) {
            addWithoutBase(new Part<>(part.begin(), part.end(), base.value()), current);
          }
        }
      }
      hasLostBase = hasLostBase || undoesChange(own, current) || mayPagesUndoChange(own, current);
      uploadPatch();
    }

    private long start() {
      return (long) index * ChunkLayout.CHUNK_BYTES;
    }

    private byte @Nullable [] readBase(VisibleExtents served, int from, int to) throws IOException {
      try {
        return read(served, from, to);
      } catch (IOException e) {
        if (!isGone(e)) {
          throw e;
        }
        return null;
      }
    }

    private void addWithoutBase(Part<WriteOrigin> part, VisibleExtents current)
        throws MarksPendingException {
      if (!marks.isEmpty()) {
        throw awaitMarks();
      }
      (part.value().mapped() == null ? replaced : replacedByPages).add(part);
      expected.addAll(
          current.withHoles((int) (part.begin() - start()), (int) (part.end() - start())));
    }

    /**
     * Whether another mount has certainly written other data to a range without a base. Different
     * extents prove nothing, because compaction replaces them too.
     */
    private boolean undoesChange(VisibleExtents own, VisibleExtents current) throws IOException {
      for (int at = 0; at < replaced.size(); at += FileSpans.SPANS_MAX) {
        List<Part<WriteOrigin>> some =
            replaced.subList(at, Math.min(replaced.size(), at + FileSpans.SPANS_MAX));
        if (isOverwritten(some)) {
          List<Part<WriteOrigin>> different = new ArrayList<>();
          for (Part<WriteOrigin> part : some) {
            if (differs(part, own, current)) {
              different.add(part);
            }
          }
          if (different.size() == some.size()
              || (!different.isEmpty() && isOverwritten(different))) {
            return true;
          }
        }
      }
      return false;
    }

    /** Whether a mapped page without a base cannot be shown to replace only what it was served. */
    private boolean mayPagesUndoChange(VisibleExtents own, VisibleExtents current)
        throws IOException {
      if (replacedByPages.isEmpty()) {
        return false;
      }
      OtherWrites inChunk = otherWrites(replacedByPages);
      boolean hasOtherWriter = overlay.served().hasOtherWriter();
      Map<Long, List<Part<WriteOrigin>>> suspects = new TreeMap<>();
      for (Part<WriteOrigin> part : replacedByPages) {
        MappedPages mapped = Objects.requireNonNull(part.value().mapped());
        for (long at = part.begin(); at < part.end(); at += PAGE - at % PAGE) {
          Part<WriteOrigin> page =
              new Part<>(at, Math.min(part.end(), at + PAGE - at % PAGE), part.value());
          int checksum = mapped.checksumAt(at);
          if (inChunk.mayBeUndone(hasOtherWriter || checksum != PageChecksums.UNKNOWN)
              && checksum != checksumAt(at, current)
              && differs(page, own, current)) {
            suspects.computeIfAbsent(part.value().version(), v -> new ArrayList<>()).add(page);
          }
        }
      }
      for (List<Part<WriteOrigin>> pages : suspects.values()) {
        for (int at = 0; at < pages.size(); at += FileSpans.SPANS_MAX) {
          if (otherWrites(pages.subList(at, Math.min(pages.size(), at + FileSpans.SPANS_MAX)))
              .mayBeUndone(true)) {
            return true;
          }
        }
      }
      return false;
    }

    private int checksumAt(long offset, VisibleExtents extents) throws IOException {
      int from = (int) (offset - offset % PAGE - start());
      return PageChecksums.of(ByteBuffer.wrap(read(extents, from, from + PAGE)));
    }

    private OtherWrites otherWrites(List<Part<WriteOrigin>> parts) throws ErrorCodeException {
      long oldest = parts.stream().mapToLong(part -> part.value().version()).min().orElseThrow();
      return OtherWrites.of(
          compare(parts, Math.max(oldest, overlay.served().unchangedSince(oldest))));
    }

    private boolean differs(Part<WriteOrigin> part, VisibleExtents own, VisibleExtents current)
        throws IOException {
      int end = (int) (part.end() - start());
      for (int from = (int) (part.begin() - start()); from < end; from += STEP_BYTES) {
        int to = Math.min(end, from + STEP_BYTES);
        if (!Arrays.equals(read(own, from, to), read(current, from, to))) {
          return true;
        }
      }
      return false;
    }

    /** The leader knows the changes whose notices are still to come. */
    private boolean isOverwritten(List<Part<WriteOrigin>> parts) throws ErrorCodeException {
      long newest = 0;
      for (Part<WriteOrigin> part : parts) {
        if (overlay.served().isOverwritten(part.begin(), part.end())) {
          return true;
        }
        newest = Math.max(newest, part.value().version());
      }
      return compare(parts, newest).getOverwritten();
    }

    private ReadReply compare(List<Part<WriteOrigin>> parts, long since) throws ErrorCodeException {
      FileSpans spans = new FileSpans();
      parts.forEach(part -> spans.add(FileSpans.of(part.begin(), part.end())));
      WritesSince.Builder writes =
          WritesSince.newBuilder()
              .setVersion(since)
              .addAllSpans(spans.toList())
              .addAllOwnSessions(store.meta().pendingWrites().recentSessions());
      blocks.stream()
          .map(block -> block.basis().session())
          .distinct()
          .forEach(writes::addOwnSessions);
      GetInodes.Builder get = GetInodes.newBuilder().addIds(inode.value()).setCompared(writes);
      return store.meta().reads().read(inode, ReadRequest.newBuilder().setGetInodes(get));
    }

    private void cutOverMarks(int from, byte[] base, byte[] own) throws MarksPendingException {
      if (!tryCut(from, base, own)) {
        throw awaitMarks();
      }
    }

    /** Returns whether the result depends on the current data. */
    private boolean mergeRange(int from, byte[] base, byte[] own, byte[] current)
        throws IOException {
      boolean undoes = false;
      for (int i = 0; i < own.length; i++) {
        if (own[i] != base[i]) {
          current[i] = own[i];
        }
        undoes |= current[i] != own[i];
      }
      if (undoes && tryCut(from, base, own)) {
        return false;
      }
      if (undoes) {
        addToPatch(from, current);
      }
      return true;
    }

    /** Cuts the unchanged bytes out of the commit, unless that leaves too many runs. */
    private boolean tryCut(int from, byte[] base, byte[] own) {
      commit.blocks().forEach(PendingBlock::markMerged);
      int runs = 0;
      for (int i = 0; i < own.length; i++) {
        runs += own[i] != base[i] && (i == 0 || own[i - 1] == base[i - 1]) ? 1 : 0;
      }
      if (runs > runsLeft) {
        return false;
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
      return true;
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

    /** Returns the extents to commit, oldest first. The patches count as the last block's. */
    ChunkExtents extents() {
      ChunkExtents.Builder added = ChunkExtents.newBuilder().setIndex(index);
      for (int i = 0; i < blocks.size(); i++) {
        PendingBlock block = blocks.get(i);
        int before = added.getExtentsCount();
        for (Extent extent : block.survivingExtents()) {
          for (Part<Boolean> part : isCut.within(extent.getChunkOffset(), end(extent))) {
            if (!part.value()) {
              added.addExtents(VisibleExtents.part(extent, (int) part.begin(), (int) part.end()));
            }
          }
        }
        if (i == blocks.size() - 1 && !block.isSuperseded()) {
          added.addAllExtents(patches);
        }
        if (!commit.isWriteThrough() && added.getExtentsCount() > before) {
          added.addOrigins(
              block.journalOrigin().toBuilder().setExtents(added.getExtentsCount() - before));
        }
      }
      return added.build();
    }
  }

  private static int end(Extent extent) {
    return extent.getChunkOffset() + extent.getLength();
  }
}
