package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.metaserver.group.CompactionBacklog;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.objectstore.ListResponse;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.PrefixListing.Position;
import io.curvefs.objectstore.SliceCopier;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class ChunkCompactorTest {
  private static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder()
          .setId(LocalGroup.FILE_SYSTEM)
          .setUuid("00000000-0000-4000-8000-000000000001")
          .build();
  private static final InodeId FILE = new InodeId(2);
  private static final int LENGTH = 10;

  @TempDir Path directory;
  private LocalGroup local;
  private int slices;

  /** Bytes that the compactor has read and written. */
  private long traffic;

  private final MemoryObjectStore bucket = new MemoryObjectStore();

  /** What happens when the compactor has written an object. */
  private interface Interruption {
    void run() throws Exception;
  }

  private Interruption whenWritten = () -> {};

  /** Objects that the store does not delete. */
  private final Set<String> locked = new HashSet<>();

  private final ObjectStore interrupted =
      new ObjectStore() {
        @Override
        public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
          traffic += body.stream().mapToLong(ByteBuffer::remaining).sum();
          CompletableFuture<Void> put = bucket.put(key, body);
          try {
            whenWritten.run();
          } catch (Exception e) {
            throw new IllegalStateException(e);
          }
          return put;
        }

        @Override
        public void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
            throws ObjectStoreException {
          synchronized (this) {
            traffic += length;
          }
          bucket.get(key, objectLength, offset, length, into);
        }

        @Override
        public void delete(Collection<String> keys) throws ObjectStoreException {
          if (keys.stream().anyMatch(locked::contains)) {
            throw new ObjectStoreException(ObjectStoreException.Kind.ACCESS_DENIED, "locked");
          }
          bucket.delete(keys);
        }

        @Override
        public ListResponse requestListing(String prefix, Position from, int limit)
            throws ObjectStoreException {
          return bucket.requestListing(prefix, from, limit);
        }

        @Override
        public ObjectStoreMetrics metrics() {
          return bucket.metrics();
        }

        @Override
        public void close() {
          bucket.close();
        }
      };

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
    local.apply(
        Effect.newBuilder()
            .setInsertInode(
                InsertInode.newBuilder()
                    .setInode(
                        Inode.newBuilder()
                            .setId(FILE.value())
                            .setType(FileType.REGULAR)
                            .setNlink(1))));
    for (int i = 0; i < ChunkCompactor.EXTENTS_MIN; i++) {
      commit(i);
    }
  }

  @AfterEach
  void stop() {
    local.close();
  }

  /** Writes the n-th ten bytes of the file, as a client does. */
  private void commit(int n) throws Exception {
    byte[] bytes = new byte[LENGTH];
    bytes[0] = (byte) n;
    write(n * LENGTH, bytes);
  }

  private void write(int offset, byte[] bytes) throws Exception {
    long slice = SliceId.of(new SessionId(1), ++slices).value();
    bucket.put(
        ObjectKeys.block(FILE_SYSTEM.getUuid(), slice, 0, bytes.length),
        List.of(ByteBuffer.wrap(bytes)));
    local.apply(
        Effect.newBuilder()
            .setCommitExtents(
                CommitExtents.newBuilder()
                    .setInode(FILE.value())
                    .setLength((long) offset + bytes.length)
                    .addChunks(
                        ChunkExtents.newBuilder()
                            .addExtents(
                                Extent.newBuilder()
                                    .setChunkOffset(offset)
                                    .setLength(bytes.length)
                                    .setSlice(slice)
                                    .setSliceLength(bytes.length)))));
  }

  @Test
  void a_block_that_is_not_uploaded_yet_is_read_from_its_row() throws Exception {
    ByteString data = ByteString.copyFromUtf8("not stored");
    long slice = SliceId.of(new SessionId(1), ++slices).value();
    Extent.Builder extent =
        Extent.newBuilder().setSlice(slice).setLength(LENGTH).setSliceLength(LENGTH);
    CommitExtents.Builder commit =
        CommitExtents.newBuilder()
            .setInode(FILE.value())
            .addChunks(ChunkExtents.newBuilder().addExtents(extent))
            .addInlineBlocks(InlineBlocks.of(slice, data));
    Mutation.Builder mutation =
        Mutation.newBuilder()
            .setFileSystem(LocalGroup.FILE_SYSTEM)
            .setSmallWritesEpoch(1)
            .addEffects(Effect.newBuilder().setCommitExtents(commit));
    BlockingProposer.propose(
        local.group(), local.leadership(), LogEntry.newBuilder().setMutation(mutation));

    compact();

    assertThat(inUse()).hasSize(1);
    ByteBuffer start = ByteBuffer.allocate(LENGTH);
    bucket.get(
        inUse().iterator().next(), ChunkCompactor.EXTENTS_MIN * LENGTH, 0, LENGTH, List.of(start));
    assertThat(start.array()).isEqualTo(data.toByteArray());
  }

  private void truncate(int length) throws Exception {
    local.apply(
        Effect.newBuilder()
            .setSetAttributes(SetAttributes.newBuilder().setInode(FILE.value()).setLength(length)));
  }

  private void compact() throws IOException {
    new ChunkCompactor(fileSystem -> interrupted, new SliceCopier())
        .compact(
            local.group(),
            local.leadership(),
            FILE_SYSTEM,
            new LeaderState.TouchedChunk(LocalGroup.FILE_SYSTEM, FILE, 0));
  }

  private void collect() throws IOException {
    new GarbageCollector(
            fileSystem -> interrupted,
            new CloneReferenceCheck(Scheduler.SYSTEM, null),
            any -> HoldsReply.getDefaultInstance())
        .collect(local.group(), local.leadership(), FILE_SYSTEM);
  }

  private Chunk chunk() {
    NamespaceRows namespace = new NamespaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM);
    return namespace.chunk(namespace.inode(FILE), 0);
  }

  /** The objects that the file refers to. */
  private Set<String> inUse() {
    Set<String> keys = new HashSet<>();
    ReferencedObjectSet.of(chunk().getExtentsList())
        .forEach(
            (slice, block, length) ->
                keys.add(ObjectKeys.block(FILE_SYSTEM.getUuid(), slice, block, length)));
    return keys;
  }

  private List<Long> garbageNumbers() {
    List<Long> numbers = new ArrayList<>();
    local
        .group()
        .rows()
        .scan(RowKeys.garbage(LocalGroup.FILE_SYSTEM), null, 100)
        .forEach(row -> numbers.add(RowKeys.garbageNumberOf(row.key())));
    return numbers;
  }

  @Test
  void many_extents_become_one_and_their_objects_go() throws Exception {
    compact();
    collect();

    assertThat(chunk().getExtentsList())
        .extracting(Extent::getLength)
        .containsExactly(ChunkCompactor.EXTENTS_MIN * LENGTH);
    assertThat(bucket.keys()).isEqualTo(inUse()).hasSize(1);
    byte[] bytes = bucket.bytes(bucket.keys().iterator().next());
    for (int i = 0; i < ChunkCompactor.EXTENTS_MIN; i++) {
      assertThat(bytes[i * LENGTH]).isEqualTo((byte) i);
    }
  }

  @Test
  void a_fragmented_chunk_is_found_again_after_a_leader_change_or_an_overflow() throws Exception {
    LeaderState.TouchedChunk fragmented =
        new LeaderState.TouchedChunk(LocalGroup.FILE_SYSTEM, FILE, 0);
    local.restart();
    CompactionBacklog backlog = local.leadership().compactions();
    backlog.scan(local.group().rows(), ChunkCompactor.EXTENTS_MIN);
    assertThat(backlog.take()).isEqualTo(fragmented);
    backlog.scan(local.group().rows(), ChunkCompactor.EXTENTS_MIN);
    assertThat(backlog.size()).as("one scan per term").isZero();

    for (int index = CompactionBacklog.CHUNKS_MAX; index >= 0; index--) {
      backlog.add(new LeaderState.TouchedChunk(LocalGroup.FILE_SYSTEM, FILE, index));
    }
    assertThat(backlog.size()).isEqualTo(CompactionBacklog.CHUNKS_MAX);
    while (backlog.size() > 0) {
      assertThat(backlog.take()).isNotEqualTo(fragmented);
    }
    backlog.scan(local.group().rows(), ChunkCompactor.EXTENTS_MIN);
    assertThat(backlog.take()).isEqualTo(fragmented);
  }

  /** Reads the file from its objects, each of which is a whole slice. */
  private byte[] contents(int length) {
    byte[] contents = new byte[length];
    for (Extent extent : chunk().getExtentsList()) {
      String key =
          ObjectKeys.block(FILE_SYSTEM.getUuid(), extent.getSlice(), 0, extent.getSliceLength());
      System.arraycopy(
          bucket.bytes(key),
          extent.getSliceOffset(),
          contents,
          extent.getChunkOffset(),
          extent.getLength());
    }
    return contents;
  }

  @Test
  @Tag("extended")
  void small_appends_are_copied_a_logarithmic_number_of_times_and_the_large_extent_never()
      throws Exception {
    int base = 3 << 20;
    int appends = 1000;
    int length = 100;
    byte[] expected = new byte[base + appends * length];
    new Random(1).nextBytes(expected);
    truncate(0);
    write(0, Arrays.copyOf(expected, base));
    for (int at = base; at < expected.length; at += length) {
      write(at, Arrays.copyOfRange(expected, at, at + length));
      compact();
      assertThat(chunk().getExtentsCount()).isLessThan(ChunkCompactor.EXTENTS_MIN);
    }
    collect();

    // each append is read and written once, then once per doubling of its extent
    assertThat(traffic).isBetween(1L, 2L * appends * length * 6);
    assertThat(contents(expected.length)).isEqualTo(expected);
    assertThat(bucket.keys()).isEqualTo(inUse());
  }

  @Test
  @Tag("extended")
  void merges_around_kept_extents_and_holes_preserve_the_contents() throws Exception {
    Random random = new Random(2);
    byte[] expected = new byte[100_000];
    truncate(0);
    for (int i = 0; i < 400; i++) {
      byte[] bytes = new byte[1 + random.nextInt(i % 40 == 0 ? 15_000 : 100)];
      random.nextBytes(bytes);
      int offset = random.nextInt(4) * 20_000 + random.nextInt(500);
      System.arraycopy(bytes, 0, expected, offset, bytes.length);
      write(offset, bytes);
      if (i % 50 == 49) {
        compact();
        collect();
        assertThat(contents(expected.length)).isEqualTo(expected);
        assertThat(bucket.keys()).isEqualTo(inUse());
      }
    }
    assertThat(traffic).isPositive();
  }

  @Test
  void a_loaded_file_system_gets_slice_ids_above_those_of_its_dump() throws Exception {
    int nextMonth = WallClock.SYSTEM.idSeconds() + 30 * 24 * 3600;
    new ChunkCompactor(fileSystem -> interrupted, new SliceCopier())
        .compact(
            local.group(),
            local.leadership(),
            FILE_SYSTEM.toBuilder()
                .setCreated(WallClock.SYSTEM.now())
                .setSliceSecondsMin(nextMonth)
                .build(),
            new LeaderState.TouchedChunk(LocalGroup.FILE_SYSTEM, FILE, 0));

    assertThat(chunk().getExtents(0).getSlice())
        .isGreaterThan(SliceId.of(local.group().id(), 1, nextMonth).value());
  }

  @Test
  void writes_on_top_of_an_imported_extent_are_compacted_without_reading_or_splitting_it()
      throws Exception {
    truncate(0);
    ImportedObject object =
        ImportedObject.newBuilder().setSource(1).setKey("k").setSize(32 << 20).setEtag("e").build();
    Extent imported =
        Extent.newBuilder()
            .setLength(32 << 20)
            .setSlice(77)
            .setSliceLength(32 << 20)
            .setImported(object)
            .build();
    Extent hole = Extent.newBuilder().setChunkOffset(4096).setLength(100).build();
    local.apply(
        Effect.newBuilder()
            .setCommitExtents(
                CommitExtents.newBuilder()
                    .setInode(FILE.value())
                    .setLength(32 << 20)
                    .addChunks(ChunkExtents.newBuilder().addExtents(imported).addExtents(hole))));
    for (int i = 0; i < ChunkCompactor.EXTENTS_MIN; i++) {
      commit(100 + i);
    }

    compact();
    collect();

    assertThat(chunk().getExtentsList()).hasSize(3).startsWith(imported, hole);
    assertThat(chunk().getExtents(2).getLength()).isEqualTo(ChunkCompactor.EXTENTS_MIN * LENGTH);
    assertThat(bucket.keys()).isEqualTo(inUse()).hasSize(1);
  }

  @Test
  @Tag("extended")
  void islands_that_stay_as_many_are_not_copied() throws Exception {
    whenWritten =
        () -> {
          throw new AssertionError("copied");
        };
    truncate(0);
    for (int i = 0; i < ChunkCompactor.EXTENTS_MIN; i++) {
      write(i * (LENGTH + 4096), new byte[LENGTH]);
    }
    compact();
    assertThat(chunk().getExtentsCount()).isEqualTo(ChunkCompactor.EXTENTS_MIN);
  }

  /** Replaces the file with 32 extents that are up to 4095 bytes apart. */
  private byte[] writeWithSmallHoles() throws Exception {
    truncate(0);
    Random random = new Random(3);
    byte[] expected = new byte[0];
    for (int i = 0; i < ChunkCompactor.EXTENTS_MIN; i++) {
      byte[] bytes = new byte[LENGTH];
      random.nextBytes(bytes);
      int offset = expected.length + (i == 1 ? 4095 : i);
      write(offset, bytes);
      expected = Arrays.copyOf(expected, offset + LENGTH);
      System.arraycopy(bytes, 0, expected, offset, LENGTH);
    }
    return expected;
  }

  private Inode inode() {
    return new NamespaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM).inode(FILE);
  }

  @Test
  void small_holes_are_filled_beneath_a_concurrent_write() throws Exception {
    byte[] expected = writeWithSmallHoles();
    whenWritten = () -> write(100, new byte[] {7});
    expected[100] = 7;

    compact();

    assertThat(chunk().getExtentsList())
        .extracting(Extent::getLength)
        .containsExactly(expected.length, 1);
    assertThat(contents(expected.length)).isEqualTo(expected);
    assertThat(inode().getAllocated()).isEqualTo(expected.length);
  }

  @Test
  void a_hole_in_which_the_file_is_truncated_meanwhile_is_not_filled() throws Exception {
    int length = writeWithSmallHoles().length;
    whenWritten = () -> truncate(length - LENGTH - 1);

    compact();

    assertThat(inode().getLength()).isEqualTo(length - LENGTH - 1);
    assertThat(inode().getAllocated()).isEqualTo((ChunkCompactor.EXTENTS_MIN - 1) * LENGTH);
  }

  @Test
  void a_shared_chunk_is_not_copied_to_fill_its_holes() throws Exception {
    writeWithSmallHoles();
    local.apply(
        Effect.newBuilder()
            .setShareChunks(ShareChunks.newBuilder().setInode(FILE.value()).addIndexes(0)));

    compact();

    assertThat(traffic).isZero();
  }

  @Test
  void scattered_writes_to_a_dense_chunk_do_not_have_all_of_it_copied_again() throws Exception {
    whenWritten =
        () -> {
          throw new AssertionError("copied");
        };
    truncate(0);
    long slice = SliceId.of(new SessionId(1), 1_000).value();
    Extent dense =
        Extent.newBuilder().setLength(32 << 20).setSlice(slice).setSliceLength(32 << 20).build();
    local.apply(
        Effect.newBuilder()
            .setCommitExtents(
                CommitExtents.newBuilder()
                    .setInode(FILE.value())
                    .setLength(32 << 20)
                    .addChunks(ChunkExtents.newBuilder().addExtents(dense))));
    for (int i = 0; i < ChunkCompactor.EXTENTS_MIN; i++) {
      commit(100_000 * i); // one write per megabyte
    }
    compact();
    assertThat(chunk().getExtentsCount()).isEqualTo(ChunkCompactor.EXTENTS_MIN + 1);
  }

  @Test
  void an_object_that_the_store_keeps_holds_up_no_others() throws Exception {
    int half = ChunkCompactor.EXTENTS_MIN / 2 * LENGTH;
    Set<String> all = inUse();
    truncate(half);
    Set<String> left = inUse();
    locked.add(all.stream().filter(key -> !left.contains(key)).findFirst().orElseThrow());
    truncate(0);
    assertThatThrownBy(this::collect).hasMessageContaining("object lock");
    assertThat(bucket.keys()).containsAll(locked).doesNotContainAnyElementsOf(left);
    locked.clear();
    collect();
    assertThat(bucket.keys()).isEmpty();
  }

  @Test
  void what_was_written_for_a_chunk_that_has_changed_meanwhile_is_collected() throws Exception {
    whenWritten = () -> truncate(5);
    compact();
    assertThat(bucket.keys()).as("also the new one").hasSize(ChunkCompactor.EXTENTS_MIN + 1);
    collect();

    assertThat(chunk().getExtentsCount()).isEqualTo(1);
    assertThat(bucket.keys()).isEqualTo(inUse()).hasSize(1);
  }

  @Test
  @Tag("extended")
  void what_a_leader_wrote_that_died_is_collected_by_the_next() throws Exception {
    Set<String> before = bucket.keys();
    whenWritten =
        () -> {
          throw new IllegalStateException("dies");
        };
    assertThatThrownBy(this::compact).isInstanceOf(IllegalStateException.class);
    assertThat(bucket.keys()).hasSize(before.size() + 1);
    local.restart();
    collect();

    assertThat(bucket.keys()).isEqualTo(before);
  }

  @Test
  void a_leader_that_is_none_any_more_neither_writes_nor_replaces() throws Exception {
    LeaderState old = local.leadership();
    local.restart();

    assertThatThrownBy(
            () ->
                new ChunkCompactor(fileSystem -> interrupted, new SliceCopier())
                    .compact(
                        local.group(),
                        old,
                        FILE_SYSTEM,
                        new LeaderState.TouchedChunk(LocalGroup.FILE_SYSTEM, FILE, 0)))
        .isInstanceOf(IOException.class);
    assertThat(bucket.keys()).hasSize(ChunkCompactor.EXTENTS_MIN);
  }

  /** The collector runs while the compactor is between writing and replacing. */
  @Test
  void what_may_yet_come_into_use_is_not_collected() throws Exception {
    whenWritten = this::collect;
    compact();

    assertThat(bucket.keys()).containsAll(inUse());
    assertThat(chunk().getExtentsCount()).isEqualTo(1);
  }

  @Test
  void what_is_unsettled_is_left_to_the_next_term() throws Exception {
    truncate(5);
    for (long number : garbageNumbers()) {
      assertThat(local.leadership().tryMarkUnsettled(number)).isTrue();
    }
    collect();
    assertThat(bucket.keys()).hasSize(ChunkCompactor.EXTENTS_MIN);

    local.restart();
    collect();
    assertThat(bucket.keys()).isEqualTo(inUse()).hasSize(1);
  }
}
