package io.curvefs.metaserver.state;

import static io.curvefs.metaserver.state.Machine.FILE_SYSTEM;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.FreeTruncatedChunks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.Preallocate;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.VisibleExtents;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;

/**
 * What is written, promised and shared of a file in a bucket, in cells of two objects each; and
 * random changes of it.
 */
final class FileModel {
  private static final int CELLS_PER_CHUNK = 8;
  private static final int CELL_BYTES = ChunkLayout.CHUNK_BYTES / CELLS_PER_CHUNK;
  private static final int CHUNKS = 3;
  private static final int CELLS = CHUNKS * CELLS_PER_CHUNK;

  private final Machine machine;
  private final long id;

  /** The slice that each cell shows; 0: none. */
  private final long[] slices = new long[CELLS];

  private final BitSet promised = new BitSet();
  private int length;

  FileModel(Machine machine, long id) {
    this.machine = machine;
    this.id = id;
  }

  private static long bytes(int cells) {
    return (long) cells * CELL_BYTES;
  }

  long charge() {
    return bytes(Math.max(length, promised.length()));
  }

  private Inode inode() {
    return machine.namespace().inode(new InodeId(id));
  }

  private void execute(MutateRequest.Builder request) throws ErrorCodeException {
    assertThat(machine.execute(request).getKind()).isEqualTo(Outcome.Kind.APPLIED);
  }

  void change(Random random) throws ErrorCodeException {
    int first = random.nextInt(CELLS);
    int endInChunk = first + 1 + random.nextInt(CELLS_PER_CHUNK - first % CELLS_PER_CHUNK);
    switch (random.nextInt(8)) {
      case 0, 1, 2 -> write(first, endInChunk, machine.log.size());
      case 3 -> write(first, endInChunk, 0);
      case 4, 5 ->
          promise(
              first,
              first + 1 + random.nextInt(CELLS - first),
              Preallocate.Kind.forNumber(random.nextInt(3)));
      case 6 -> truncate(first);
      default ->
          machine.apply(
              LogEntry.newBuilder()
                  .setFreeTruncatedChunks(
                      FreeTruncatedChunks.newBuilder()
                          .setFileSystem(FILE_SYSTEM)
                          .setInode(id)
                          .setExtentsMax(1)));
    }
  }

  /**
   * @param slice 0: a hole
   */
  private void write(int first, int end, long slice) throws ErrorCodeException {
    Extent.Builder extent =
        Extent.newBuilder()
            .setChunkOffset(ChunkLayout.chunkOffset(bytes(first)))
            .setLength((end - first) * CELL_BYTES);
    CommitExtents.Builder commit = CommitExtents.newBuilder().setInode(id).setLength(bytes(end));
    commit
        .addChunksBuilder()
        .setIndex(first / CELLS_PER_CHUNK)
        .addExtents(extent.setSlice(slice).setSliceLength(slice == 0 ? 0 : extent.getLength()));
    execute(MutateRequest.newBuilder().setCommit(commit));
    Arrays.fill(slices, first, end, slice);
    length = Math.max(length, end);
  }

  private void promise(int first, int end, Preallocate.Kind kind) throws ErrorCodeException {
    FileSpan.Builder span = FileSpan.newBuilder().setBegin(bytes(first)).setEnd(bytes(end));
    execute(
        MutateRequest.newBuilder()
            .setPreallocate(Preallocate.newBuilder().setInode(id).setSpan(span).setKind(kind)));
    promised.set(first, end, kind != Preallocate.Kind.DEALLOCATE);
    if (kind == Preallocate.Kind.EXTEND) {
      length = Math.max(length, end);
    }
  }

  /** Frees one chunk at once, and leaves the others for later. */
  private void truncate(int cells) throws ErrorCodeException {
    LogEntry.Builder entry =
        machine.plan(
            MutateRequest.newBuilder()
                .setSetAttributes(SetAttributes.newBuilder().setInode(id).setLength(bytes(cells))));
    entry.getMutationBuilder().getEffectsBuilder(0).getSetAttributesBuilder().setExtentsMax(1);
    assertThat(machine.apply(entry).getKind()).isEqualTo(Outcome.Kind.APPLIED);
    Arrays.fill(slices, cells, CELLS, 0);
    if (cells <= length) {
      promised.clear(cells, CELLS);
    }
    length = cells;
  }

  /** Takes what another file has behind the end of this one, as copy_file_range(2) does. */
  void takeFrom(FileModel original) throws ErrorCodeException {
    if (original.length <= length) {
      return;
    }
    execute(
        MutateRequest.newBuilder()
            .setShareChunks(
                ShareChunks.newBuilder().setInode(original.id).addAllIndexes(List.of(0, 1, 2))));
    CommitExtents.Builder commit =
        CommitExtents.newBuilder().setInode(id).setLength(bytes(original.length)).setShared(true);
    for (NamespaceRows.IndexedChunk row :
        machine.namespace().chunksFrom(original.inode(), length / CELLS_PER_CHUNK, CHUNKS)) {
      int from = Math.max(0, length - row.index() * CELLS_PER_CHUNK) * CELL_BYTES;
      commit
          .addChunksBuilder()
          .setIndex(row.index())
          .addAllExtents(
              VisibleExtents.of(row.chunk().getExtentsList())
                  .extentsIn(from, ChunkLayout.CHUNK_BYTES));
    }
    execute(MutateRequest.newBuilder().setCommit(commit));
    System.arraycopy(original.slices, length, slices, length, CELLS - length);
    length = original.length;
  }

  void compare() {
    Inode inode = inode();
    long[] shown = new long[CELLS];
    for (NamespaceRows.IndexedChunk row : machine.namespace().chunksFrom(inode, 0, CHUNKS)) {
      for (Extent piece : VisibleExtents.of(row.chunk().getExtentsList()).flattened()) {
        int first = row.index() * CELLS_PER_CHUNK + piece.getChunkOffset() / CELL_BYTES;
        Arrays.fill(shown, first, first + piece.getLength() / CELL_BYTES, piece.getSlice());
      }
    }
    BitSet spans = new BitSet();
    inode
        .getExtras()
        .getPreallocatedList()
        .forEach(
            span ->
                spans.set(
                    (int) (span.getBegin() / CELL_BYTES), (int) (span.getEnd() / CELL_BYTES)));
    assertThat(shown).as("slices of %d", id).isEqualTo(slices);
    assertThat(spans).as("promises of %d", id).isEqualTo(promised);
    assertThat(inode.getLength()).isEqualTo(bytes(length));
    if (inode.getPendingTruncationsCount() == 0) {
      long taken =
          IntStream.range(0, CELLS).filter(cell -> slices[cell] != 0 || promised.get(cell)).count();
      assertThat(inode.getAllocated() + inode.getExtras().getUnwritten())
          .as("st_blocks of %d", id)
          .isEqualTo(taken * CELL_BYTES);
    }
  }

  /** The objects that reading the file may need. */
  ReferencedObjectSet objects() {
    ReferencedObjectSet objects = new ReferencedObjectSet();
    machine
        .namespace()
        .chunksFrom(inode(), 0, CHUNKS)
        .forEach(row -> row.chunk().getExtentsList().forEach(objects::add));
    return objects;
  }
}
