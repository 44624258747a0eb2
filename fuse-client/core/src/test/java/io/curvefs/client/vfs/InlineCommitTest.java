package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.client.vfs.OnLocalMount.random;
import static io.curvefs.client.vfs.OnLocalMount.read;
import static io.curvefs.client.vfs.OnLocalMount.refusal;
import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.object.BucketBlockLoader;
import io.curvefs.client.file.object.FileBlockLister;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The mount's side of small writes. The leader's uploads hang unless a test releases them. */
@Timeout(120)
class InlineCommitTest {
  private static final int LIMIT = 64 << 10;
  private static LocalCluster cluster;
  private static int number;

  private final String fileSystem = "fs" + ++number;
  private final CountDownLatch leaderUploads = new CountDownLatch(1);
  private final List<LocalMount> mounts = new ArrayList<>();
  private MemoryS3Server s3;
  private FaultyLink link;
  private volatile boolean deniesReads;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void createFileSystem() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket(LocalCluster.BUCKET);
    cluster.coordinate(
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(fileSystem)
                    .setUuid(UUID.randomUUID().toString())
                    .setSmallWrites(true)
                    .setObjectStore(
                        cluster.bucket().toBuilder()
                            .setEndpoint(s3.endpoint())
                            .setAccessKey("leader"))));
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT")
              && request.accessKey().equals("leader")
              && ObjectKeys.parseBlock(request.key()).isPresent()) {
            leaderUploads.await();
          }
          if (deniesReads && request.isObjectRead()) {
            throw new S3ErrorResponse(403, "AccessDenied", "Access Denied");
          }
        });
    link = new FaultyLink(cluster);
    cluster.connectThrough(link.address());
  }

  @AfterEach
  void unmount() throws IOException {
    leaderUploads.countDown();
    for (LocalMount mount : mounts) {
      mount.close(); // fails if pages are leaked
    }
    link.close();
    s3.close();
  }

  private LocalMount mount(boolean writeback) throws IOException {
    LocalMount mount =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            32 << 20,
            unused -> {
              unused.close();
              return S3ObjectStore.open(
                  s3.location(LocalCluster.BUCKET), S3ConnectionLimits.DEFAULTS);
            },
            writeback ? new LossySegments() : null,
            Duration.ofMinutes(5));
    mounts.add(mount);
    return mount;
  }

  private static InodeId create(LocalMount mount) throws IOException {
    OpenResult opened = mount.vfs.handles().createOpen(CALLER, InodeId.ROOT, name("f"), 0644);
    mount.vfs.handles().release(opened.handle());
    return mount.namespace.child(InodeId.ROOT, name("f"));
  }

  /** Opens the file, writes the data at each offset, closes it and waits until that is visible. */
  private static void write(LocalMount mount, InodeId file, ByteBuffer data, long... offsets)
      throws IOException {
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    try {
      for (long offset : offsets) {
        mount.vfs.writes().write(handle, offset, data.duplicate());
      }
      mount.vfs.writes().flushOnClose(handle);
    } finally {
      mount.vfs.handles().release(handle);
    }
    mount.vfs.trees().drain(file);
  }

  private static long storeRequests(LocalMount mount) {
    return mount.objects.metrics().snapshot().puts() + mount.objects.metrics().snapshot().gets();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void scattered_writes_up_to_the_limit_need_no_store(boolean writeback) throws IOException {
    LocalMount writer = mount(writeback);
    LocalMount reader = mount(false);
    InodeId file = create(writer);
    ByteBuffer data = random(1, LIMIT / 4);
    long[] offsets = {0, 100_000, 5 << 20, 70 << 20};
    write(writer, file, data, offsets);
    for (long offset : offsets) {
      assertThat(read(writer.vfs, file, offset, LIMIT / 4)).isEqualTo(data);
      assertThat(read(reader.vfs, file, offset, LIMIT / 4)).isEqualTo(data);
    }
    assertThat(storeRequests(writer)).isZero();
    assertThat(writer.requests("GET_INLINE_BLOCK")).isZero();
    assertThat(writer.data.smallWrites().acceptedBytes()).isEqualTo(LIMIT);
  }

  @ParameterizedTest
  @ValueSource(ints = {LIMIT + 1, (4 << 20) + 10})
  void a_larger_flush_is_uploaded(int bytes) throws IOException {
    LocalMount writer = mount(false);
    InodeId file = create(writer);
    write(writer, file, random(1, bytes), 0);
    assertThat(writer.data.smallWrites().accepted()).isZero();
    assertThat(read(mount(false).vfs, file, 0, bytes)).isEqualTo(random(1, bytes));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void declined_blocks_are_uploaded(boolean writeback) throws IOException {
    LocalMount writer = mount(writeback);
    InodeId file = create(writer);
    link.declineInlineCommits();
    write(writer, file, random(1, 100), 0, 5 << 20);
    assertThat(storeRequests(writer)).isEqualTo(2);
    assertThat(writer.data.smallWrites().declined()).isPositive();
    assertThat(read(mount(false).vfs, file, 5 << 20, 100)).isEqualTo(random(1, 100));
  }

  @Test
  void close_fails_if_declined_data_cannot_be_uploaded() throws IOException {
    LocalMount writer = mount(false);
    InodeId file = create(writer);
    link.declineInlineCommits();
    s3.denyWrites();
    assertThat(refusal(() -> write(writer, file, random(1, 100), 0))).isEqualTo(ErrorCode.EIO);
    assertThat(writer.namespace.freshAttributes(file).length()).isZero();
  }

  @ParameterizedTest
  @CsvSource({"REQUEST,true", "REPLY,false", "REPLY,true"})
  void a_commit_in_doubt_is_applied_once(FaultyLink.Loss loss, boolean declined) throws Exception {
    LocalMount writer = mount(false);
    InodeId file = create(writer);
    long handle = writer.vfs.handles().open(file, OpenMode.WRITE).handle();
    writer.vfs.writes().write(handle, 0, random(1, 100));
    writer.vfs.writes().write(handle, 5 << 20, random(2, 100));
    CompletableFuture<Boolean> lost =
        link.failAt(request -> request instanceof MutateRequest change && change.hasCommit(), loss);
    FutureTask<ErrorCode> flush =
        new FutureTask<>(() -> refusal(() -> writer.vfs.writes().flush(handle)));
    Thread thread = new Thread(flush);
    thread.start();
    lost.get();
    thread.interrupt();
    assertThat(flush.get()).isEqualTo(ErrorCode.EINTR);
    if (declined) {
      link.declineInlineCommits();
    }
    link.heal();
    writer.vfs.writes().flush(handle);
    writer.vfs.handles().release(handle);
    assertThat(read(mount(false).vfs, file, 5 << 20, 100)).isEqualTo(random(2, 100));
    assertThat(extents(writer, file)).as("one for each write").isEqualTo(2);
  }

  @Test
  void a_declined_commit_does_not_make_a_writeback_close_wait_for_the_store() throws Exception {
    LocalMount writer = mount(true);
    InodeId file = create(writer);
    link.declineInlineCommits();
    CountDownLatch uploading = new CountDownLatch(1);
    s3.beforeRequest(
        request -> {
          if (!request.accessKey().equals("leader")) {
            uploading.countDown();
            leaderUploads.await();
          }
        });
    long handle = writer.vfs.handles().open(file, OpenMode.WRITE).handle();
    writer.vfs.writes().write(handle, 0, random(1, 100));
    writer.vfs.writes().flushOnClose(handle);
    uploading.await();
    writer.vfs.writes().flushOnClose(handle); // a duplicate of the descriptor
    writer.vfs.handles().release(handle);
    assertThat(writer.namespace.freshAttributes(file).length()).isZero();
    leaderUploads.countDown();
    writer.vfs.trees().drain(file);
    assertThat(read(mount(false).vfs, file, 0, 100)).isEqualTo(random(1, 100));
  }

  @Test
  void what_remains_of_inline_blocks_after_later_changes_is_uploaded() throws IOException {
    leaderUploads.countDown();
    LocalMount writer = mount(false);
    InodeId file = create(writer);
    long start = ChunkLayout.CHUNK_BYTES - 500;
    write(writer, file, random(1, 1000), start);
    write(writer, file, random(2, 100), start + 100, start + 300);
    FileIo io = writer.data.open(file);
    assertThat(io.punchHole(start + 100, 150)).isPresent();
    writer.data.close(io);
    writer.namespace.setAttributes(
        SetAttributes.newBuilder().setInode(file.value()).setLength(start + 700));

    writer.namespace.batches().drains(List.of(file)).get(0).await();

    ByteBuffer expected = random(1, 1000).limit(700);
    expected.put(100, new byte[150]).put(300, random(2, 100), 0, 100);
    assertThat(read(mount(false).vfs, file, start, 1000)).isEqualTo(expected);
  }

  @ParameterizedTest
  @ValueSource(strings = {"keys", "bucket", "sse"})
  @Tag("extended")
  void a_backlog_is_uploaded_with_a_changed_bucket_configuration(String change) throws IOException {
    SetBucketRequest.Builder set = SetBucketRequest.newBuilder().setFileSystem(fileSystem);
    switch (change) {
      case "keys" -> set.setAccessKey("new").setSecretKey("new");
      case "bucket" -> set.setBucket("copy");
      default -> set.getOptionsBuilder().setSse("s3");
    }
    s3.beforeRequest(
        request -> {
          if (ObjectKeys.parseBlock(request.key()).isPresent()
              && request.accessKey().equals("leader")
              && request.bucket().equals(LocalCluster.BUCKET)
              && !request.headers().containsKey("x-amz-server-side-encryption")) {
            throw new S3ErrorResponse(403, "AccessDenied", "Access Denied");
          }
        });
    LocalMount writer = mount(false);
    s3.bucket("copy").put(ObjectKeys.marker(writer.meta.fileSystem().getUuid()), "marker");
    InodeId file = create(writer);
    write(writer, file, random(1, 100), 0);
    assertThat(writer.data.smallWrites().accepted()).isEqualTo(1);

    cluster.coordinate(CoordinateRequest.newBuilder().setSetBucket(set));
    writer.namespace.batches().drains(List.of(file)).get(0).await();

    assertThat(s3.bucket(set.hasBucket() ? "copy" : LocalCluster.BUCKET).keys())
        .filteredOn(key -> key.endsWith("_0_100"))
        .hasSize(1);
  }

  private static int extents(LocalMount mount, InodeId file) throws IOException {
    return mount.namespace.chunks(file, 0, 1).getChunks(0).getChunk().getExtentsCount();
  }

  @Test
  void a_small_log_is_merged_without_the_store() throws IOException {
    leaderUploads.countDown();
    LocalMount writer = mount(false);
    InodeId file = create(writer);
    ByteBuffer log = random(1, 600);
    for (int at = 0; at < 600; at += 10) {
      write(writer, file, log.slice(at, 10), at);
    }
    assertThat(extents(writer, file)).isLessThan(30);
    assertThat(storeRequests(writer)).isZero();
    assertThat(read(mount(false).vfs, file, 0, 600)).isEqualTo(log);
  }

  private List<String> dataObjects() {
    return s3.bucket(LocalCluster.BUCKET).keys().stream()
        .filter(key -> ObjectKeys.parseBlock(key).isPresent())
        .toList();
  }

  /** The log is reopened for each line, or stays open and is flushed periodically. */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void the_lines_of_a_log_are_uploaded_as_one_object(boolean staysOpen) throws Exception {
    leaderUploads.countDown();
    LocalMount writer = mount(false);
    InodeId file = create(writer);
    ByteBuffer log = random(1, 140);
    for (int at = 0; at < 40; at += 10) {
      write(writer, file, log.slice(at, 10), at);
    }
    writer.namespace.batches().drains(List.of(file)).get(0).await();
    long handle = writer.vfs.handles().open(file, OpenMode.WRITE).handle();

    for (int at = 40; at < 140; at += 10) {
      if (staysOpen) {
        writer.vfs.writes().write(handle, at, log.slice(at, 10));
        awaitThat(
            "the periodic flush",
            () -> {
              writer.data.flushOlderThan(Duration.ZERO);
              return !writer.data.find(file).isDirty();
            });
        writer.vfs.trees().drain(file);
      } else {
        write(writer, file, log.slice(at, 10), at);
      }
    }
    writer.vfs.handles().release(handle);
    // The leader uploads in the order of the commits, so a later file shows what it has skipped.
    long later = writer.vfs.handles().createOpen(CALLER, InodeId.ROOT, name("g"), 0644).handle();
    writer.vfs.writes().write(later, 0, random(2, 7));
    writer.vfs.handles().release(later);
    awaitThat("an upload", () -> dataObjects().stream().anyMatch(key -> key.endsWith("_0_7")));
    assertThat(dataObjects()).hasSize(4 + 1);
    assertThat(read(mount(false).vfs, file, 0, 140)).isEqualTo(log);

    writer.data.mergeLogsOlderThan(Duration.ZERO);

    awaitThat("the merge", () -> extents(writer, file) == 4 + 1);
    writer.namespace.batches().drains(List.of(file)).get(0).await();
    assertThat(dataObjects()).hasSize(4 + 1 + 1);
    assertThat(read(mount(false).vfs, file, 0, 140)).isEqualTo(log);
  }

  /** A dump drains the lines, and then refers to their objects. */
  @ParameterizedTest
  @ValueSource(ints = {0, 5})
  void only_the_lines_that_are_not_uploaded_yet_are_merged_by_age(int laterLines) throws Exception {
    leaderUploads.countDown();
    LocalMount writer = mount(false);
    InodeId file = create(writer);
    ByteBuffer log = random(1, 100 + 10 * laterLines);
    appendLines(writer, file, log, 0, 100);
    writer.namespace.batches().drains(List.of(file)).get(0).await();
    appendLines(writer, file, log, 100, log.limit());

    writer.data.mergeLogsOlderThan(Duration.ZERO);

    awaitThat("the merge", () -> writer.data.mergesRunning() == 0);
    assertThat(extents(writer, file)).isEqualTo(10 + Math.min(1, laterLines));
    assertThat(read(mount(false).vfs, file, 0, log.limit())).isEqualTo(log);
  }

  @Test
  void a_merge_by_age_is_given_up_if_its_lines_are_uploaded_meanwhile() throws Exception {
    LocalMount writer = mount(false);
    InodeId file = create(writer);
    appendLines(writer, file, random(1, 100), 0, 100);
    CountDownLatch merging = new CountDownLatch(1);
    CountDownLatch drained = new CountDownLatch(1);
    leaderUploads.countDown();
    s3.beforeRequest(
        request -> {
          if (request.isWrite() && !request.accessKey().equals("leader")) {
            merging.countDown();
            drained.await();
          }
        });
    writer.data.mergeLogsOlderThan(Duration.ZERO);
    merging.await();

    writer.namespace.batches().drains(List.of(file)).get(0).await();
    drained.countDown();

    awaitThat("the merge", () -> writer.data.mergesRunning() == 0);
    assertThat(extents(writer, file)).isEqualTo(10);
    assertThat(dataObjects()).hasSize(10);
  }

  private static void appendLines(LocalMount mount, InodeId file, ByteBuffer log, int from, int to)
      throws IOException {
    for (int at = from; at < to; at += 10) {
      write(mount, file, log.slice(at, 10), at);
    }
  }

  @Test
  void appends_do_not_wait_for_a_merge_that_needs_the_store() throws Exception {
    LocalMount writer = mount(false);
    InodeId file = create(writer);
    CountDownLatch merging = new CountDownLatch(1);
    CountDownLatch appended = new CountDownLatch(1);
    s3.beforeRequest(
        request -> {
          if (request.isWrite() && !request.accessKey().equals("leader")) {
            merging.countDown();
            appended.await();
          }
        });
    ByteBuffer log = random(1, 280);
    for (int at = 0; at < 280; at += 10) {
      writer.dropBlocks(); // as if another host had written the earlier lines
      write(writer, file, log.slice(at, 10), at);
    }
    merging.await();
    appended.countDown();
    while (extents(writer, file) > 10) {
      Thread.sleep(10);
    }
    assertThat(read(mount(false).vfs, file, 0, 280)).isEqualTo(log);
  }

  /** Loads a range of a file's only block as a warmup finds it, some time after it was written. */
  private static void assertLoads(
      LocalMount reader, ObjectStore store, InodeId file, long ageSeconds) throws IOException {
    SliceBlockId id =
        new FileBlockLister(reader.namespace, reader.meta, false)
            .firstParts(List.of(file), (inode, chunk) -> true)
            .get(0)
            .blocks()
            .get(0);
    Instant now =
        Instant.ofEpochSecond(reader.namespace.lastKnown(file).ctimeSeconds() + ageSeconds);
    ByteBuffer range = ByteBuffer.allocate(50);
    try (BucketBlockLoader loader =
        new BucketBlockLoader(reader.namespace, reader.meta, store, () -> WallClock.of(now))) {
      loader.load(id, 7, 50, List.of(range.slice(0, 20), range.slice(20, 30)));
    }
    assertThat(range).isEqualTo(random(1, 100).slice(7, 50));
  }

  @Test
  void an_inline_block_is_readable_whatever_the_store_answers() throws IOException {
    LocalMount writer = mount(false);
    LocalMount reader = mount(false);
    InodeId file = create(writer);
    write(writer, file, random(1, 100), 0);
    FaultyObjectStore faulty = new FaultyObjectStore(reader.objects, 1);
    faulty.failOften(FaultyObjectStore.Operation.GET, 1, ObjectStoreException.Kind.UNREACHABLE);
    for (long age : new long[] {0, 60, 1_000_000}) {
      for (boolean denied : new boolean[] {false, true}) {
        deniesReads = denied;
        assertLoads(reader, reader.objects, file, age);
      }
    }
    assertThat(reader.objects.metrics().snapshot().errors()).isZero();
    assertLoads(reader, faulty, file, 1_000_000);
    faulty.hold(FaultyObjectStore.Operation.GET);
    assertLoads(reader, faulty, file, 60);
  }

  @Test
  void an_uploaded_block_needs_no_metaserver() throws IOException {
    LocalMount writer = mount(false);
    LocalMount reader = mount(false);
    InodeId file = create(writer);
    link.declineInlineCommits();
    write(writer, file, random(1, 100), 0);
    assertLoads(reader, reader.objects, file, 1_000_000);
    assertThat(storeRequests(reader)).isEqualTo(1);
    assertThat(reader.requests("GET_INLINE_BLOCK")).isZero();

    var unused =
        link.failAt(
            request -> request instanceof ReadRequest get && get.hasGetInlineBlock(),
            FaultyLink.Loss.REQUEST);
    assertLoads(reader, reader.objects, file, 0);
    assertThat(reader.requests("GET_INLINE_BLOCK")).isEqualTo(1);
    link.heal();
  }
}
