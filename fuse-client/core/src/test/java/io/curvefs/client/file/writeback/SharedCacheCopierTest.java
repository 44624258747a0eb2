package io.curvefs.client.file.writeback;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.cache.BlockCache;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.file.PendingContent;
import io.curvefs.client.file.PendingManifests;
import io.curvefs.client.file.object.JournalPosition;
import io.curvefs.client.file.object.ObjectIoContext;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.NewBlock;
import io.curvefs.client.testing.InMemorySharedCache;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.client.testing.ManualJournal;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The journal has three blocks of a file, whose mark covers two. Copies run in the caller. */
@Tag("extended")
class SharedCacheCopierTest {
  private static final byte[] DATA = {1, 2, 3, 4};

  /** The second mark of a {@link ManualJournal}. */
  private static final JournalMark MARK =
      JournalMark.newBuilder().setWriter(77).setSequence(2).build();

  private static LocalCluster cluster;
  private static int number;

  private final InMemorySharedCache cache = new InMemorySharedCache();
  private final List<PendingBlock> blocks = new ArrayList<>();
  private LocalMount mount;
  private ManualJournal marks;
  private Journal journal;
  private InodeId file;
  private SharedCacheCopier copier;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void write() throws IOException {
    cluster.createFileSystem("fs" + ++number);
    mount = new LocalMount(cluster, "fs" + number);
    marks = new ManualJournal(mount);
    ByteString name = ByteString.copyFromUtf8("f");
    CallerIdentity root = new CallerIdentity(0, 0);
    file = mount.vfs.entries().make(root, InodeId.ROOT, name, FileType.REGULAR, 0644, 0).id();
    journal =
        Journal.open(
            new LossySegments(),
            new UUID(1, 2),
            64 << 20,
            true,
            WallClock.SYSTEM,
            Scheduler.SYSTEM,
            () -> {});
    for (int sequence = 1; sequence <= 3; sequence++) {
      blocks.add(journaled(sequence));
    }
    marks.mark(file, DATA);
    marks.mark(file, DATA);
    BlockCache tiers = proxy(BlockCache.class, (self, shared, none) -> cache);
    copier =
        new SharedCacheCopier(
            new ObjectIoContext(
                mount.namespace,
                mount.meta,
                mount.meta.state(),
                null,
                tiers,
                mount.buffer,
                null,
                "uuid",
                null,
                directScheduler(),
                null,
                null,
                null,
                null,
                null,
                new AtomicLong(),
                new PageChecksums()));
  }

  @AfterEach
  void close() throws IOException {
    journal.close();
    mount.close();
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  private static Scheduler directScheduler() {
    ExecutorService direct =
        proxy(
            ExecutorService.class,
            (self, method, arguments) -> {
              if (method.getName().equals("execute")) {
                ((Runnable) arguments[0]).run();
              }
              return false; // from isShutdown
            });
    return proxy(
        Scheduler.class,
        (self, method, arguments) ->
            method.getName().equals("newElasticPool")
                ? direct
                : method.invoke(Scheduler.SYSTEM, arguments));
  }

  private PendingBlock journaled(int sequence) {
    SliceBlockId id = new SliceBlockId(sequence, 0, DATA.length);
    List<Extent> extents =
        List.of(
            Extent.newBuilder()
                .setLength(DATA.length)
                .setSlice(sequence)
                .setSliceLength(DATA.length)
                .build());
    Timestamp now = WallClock.SYSTEM.now();
    CompletableFuture<Void> durable = new CompletableFuture<>();
    var unused =
        journal.append(
            new NewBlock(
                file, id, 0, extents, DATA.length, now, 0, -1, BlockPlacement.AT_OFFSET, -1, 0),
            List.of(ByteBuffer.wrap(DATA)),
            failure -> durable.complete(null));
    durable.join();
    return PendingBlock.recovered(
        id, 0, extents, DATA.length, now, now, JournalPosition.of(MARK.getWriter(), sequence));
  }

  private void request(long clusterId) {
    AwaitUploads.File.Builder request = AwaitUploads.File.newBuilder().setInode(file.value());
    copier.start(request.addMarks(MARK).setSharedCache(clusterId).build(), journal, () -> blocks);
  }

  private PendingContent content() throws IOException {
    return new PendingManifests(cache).find(file, MARK);
  }

  @Test
  void only_the_blocks_up_to_the_mark_are_copied_and_listed() throws IOException {
    request(cache.clusterId());

    assertThat(blocks)
        .extracting(block -> cache.values.get(block.id()))
        .containsExactly(DATA, DATA, null);
    assertThat(content().extents(0)).extracting(Extent::getSlice).containsExactly(1L, 2L);
  }

  @Test
  void the_manifest_omits_blocks_that_were_committed_during_the_copy() throws IOException {
    marks.uploadNext();

    request(cache.clusterId());

    assertThat(content().extents(0)).extracting(Extent::getSlice).containsExactly(2L);
  }

  @Test
  void a_mark_that_was_replaced_during_the_copy_gets_no_manifest() throws IOException {
    marks.mark(file, DATA);

    request(cache.clusterId());

    assertThat(cache.values).containsOnlyKeys(blocks.get(0).id(), blocks.get(1).id());
  }

  /** Its length includes blocks that another mount's truncation had made obsolete. */
  @Test
  void a_mark_that_is_longer_than_its_blocks_gets_no_manifest() throws IOException {
    marks.mark(file, new byte[DATA.length + 1]);
    JournalMark longer = MARK.toBuilder().setSequence(3).build();
    AwaitUploads.File.Builder request = AwaitUploads.File.newBuilder().setInode(file.value());

    copier.start(
        request.addMarks(longer).setSharedCache(cache.clusterId()).build(), journal, () -> blocks);

    assertThat(new PendingManifests(cache).find(file, longer)).isNull();
  }

  @Test
  void nothing_is_copied_for_a_reader_with_another_cache_or_none() {
    request(cache.clusterId() + 1);
    request(0);

    assertThat(cache.values).isEmpty();
  }

  @Test
  void a_file_that_would_fill_more_than_half_of_the_cache_is_not_copied() {
    cache.capacityBytes = 4L * DATA.length - 1;

    request(cache.clusterId());

    assertThat(cache.values).isEmpty();
  }

  @Test
  void appends_are_not_copied_because_their_commit_chooses_the_offset() {
    blocks.get(1).setPlacement(BlockPlacement.AT_END);

    request(cache.clusterId());

    assertThat(cache.values).isEmpty();
  }

  /** Requests a newer mark of the file, whose only block is the third. */
  private void requestThirdBlock() {
    AwaitUploads.File.Builder request = AwaitUploads.File.newBuilder().setInode(file.value());
    request.addMarks(MARK.toBuilder().setSequence(3)).setSharedCache(cache.clusterId());
    copier.start(request.build(), journal, () -> blocks.subList(2, 3));
  }

  @Test
  void a_copy_replaces_as_many_bytes_of_earlier_copies_that_have_left_the_journal() {
    request(cache.clusterId());
    CompletableFuture<Void> done = new CompletableFuture<>();
    journal.done(file, 2, failure -> done.complete(null));
    done.join();

    requestThirdBlock();

    assertThat(blocks)
        .extracting(block -> cache.values.get(block.id()))
        .containsExactly(null, DATA, DATA);
  }

  @Test
  void a_copy_replaces_no_block_that_is_still_pending() {
    request(cache.clusterId());

    requestThirdBlock();

    assertThat(cache.values).containsKeys(blocks.get(0).id(), blocks.get(1).id());
  }

  @Test
  void evicted_data_is_stored_four_times_however_often_it_is_requested() {
    int copies = 0;
    for (int eviction = 0; eviction < 6; eviction++) {
      cache.values.clear();
      request(cache.clusterId());
      request(cache.clusterId()); // finds the blocks
      copies += cache.values.isEmpty() ? 0 : 1;
    }

    assertThat(copies).isEqualTo(4);
  }
}
