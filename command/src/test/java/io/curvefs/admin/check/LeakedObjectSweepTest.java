package io.curvefs.admin.check;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.admin.check.LeakedObjectSweep.ObjectDisposition;
import io.curvefs.admin.inspect.FileSystemMetadataClient;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.OpenSpillFiles;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.ForwardingObjectStore;
import io.curvefs.objectstore.JournalClaimMarker;
import io.curvefs.objectstore.JournalClaimingObjectStore;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Extent;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.PlaceHold;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.Session;
import io.curvefs.proto.Slice;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.FormatVersion;
import io.curvefs.slice.ObjectCount;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/** What gc deletes, and above all what it does not. */
class LeakedObjectSweepTest extends InspectionFixture {
  private static final Duration DAY = Duration.ofDays(1);

  private final List<String> leaked = new ArrayList<>();
  @TempDir private Path temporary;

  /** Sorts on disk as soon as there are two records. */
  private SortSpace tiny() {
    return new SortSpace(temporary, 1);
  }

  private LeakedObjectSweep sweep(
      UncachedMetadataReader through, boolean delete, String... lostJournals) {
    leaked.clear();
    return new LeakedObjectSweep(
        through,
        store,
        new LeakedObjectSweep.SweepOptions(DAY, delete, Set.of(lostJournals)),
        leaked::add,
        TaskProgressListener.NONE);
  }

  private LeakedObjectSweep delete(UncachedMetadataReader through, String... lostJournals)
      throws IOException {
    LeakedObjectSweep sweep = sweep(through, true, lostJournals);
    sweep.run(Instant.now(), tiny());
    if (sweep.deleted() > 0) {
      awaitCollected();
    }
    return sweep;
  }

  @Test
  void a_dry_run_names_what_is_leaked_and_only_delete_deletes_it() throws IOException {
    byte[] content = random(1, BLOCK + 10);
    InodeId file = write(root, "file", content);
    String lost = leak(1);
    mountAnew();
    age();

    Said dry = curvefs("gc", fileSystem, "--list");
    assertThat(dry.out()).contains(lost, "dry run");
    assertThat(stored()).hasSize(3);

    JsonNode done = curvefs("gc", fileSystem, "--delete", "--json", "--list").json();
    awaitCollected();
    assertThat(done.get("leaked").get(0).asString()).isEqualTo(lost);
    assertThat(done.get("deleted_objects").asInt()).isEqualTo(1);
    assertThat(done.get("used_bytes").asInt()).isEqualTo(content.length);
    assertThat(stored()).containsExactlyInAnyOrderElementsOf(keysOf(file));
    assertThat(read(file)).isEqualTo(content);
  }

  @Test
  @Tag("extended")
  void young_objects_stay_also_when_the_clock_of_this_host_is_ahead() throws IOException {
    String young = leak(1);
    LeakedObjectSweep sweep = sweep(reads, true);
    sweep.run(Instant.now().plus(Duration.ofDays(400)), tiny());

    assertThat(sweep.count(ObjectDisposition.YOUNG).objects()).isEqualTo(1);
    assertThat(stored()).containsExactly(young);
    assertThat(curvefs("gc", fileSystem, "--delete", "--age", "59m").err()).contains("--force");
  }

  @Test
  void what_a_living_session_has_uploaded_stays_and_can_be_committed() throws IOException {
    InodeId file = write(root, "file", new byte[0]);
    long slice = SliceId.of(mount.meta.session(), 1).value();
    put(ObjectKeys.block(uuid, slice, 0, 100), 100);
    age();

    assertThat(delete(reads).count(ObjectDisposition.SESSION).objects()).isEqualTo(1);

    Extent extent = Extent.newBuilder().setLength(100).setSlice(slice).setSliceLength(100).build();
    mount
        .namespace
        .content()
        .commit(
            CommitExtents.newBuilder()
                .setInode(file.value())
                .setLength(100)
                .addChunks(ChunkExtents.newBuilder().addExtents(extent)));
    assertThat(read(file)).isEqualTo(random(100, 100));
  }

  @Test
  void what_a_session_commits_before_it_ends_during_the_sweep_stays() throws IOException {
    InodeId file = write(directoryIn(1), "file", new byte[0]);
    MetaClient other = cluster.connect(fileSystem);
    SessionId session = other.session();
    long slice = SliceId.of(session, 1).value();
    put(ObjectKeys.block(uuid, slice, 0, 100), 100);
    age();
    Extent extent = Extent.newBuilder().setLength(100).setSlice(slice).setSliceLength(100).build();

    delete(
        meddled(
            (group, request) -> {
              if (group == 2 && scansChunks(request)) {
                new NamespaceClient(other, MetaOptions.DEFAULTS)
                    .content()
                    .commit(
                        CommitExtents.newBuilder()
                            .setInode(file.value())
                            .setLength(100)
                            .addChunks(ChunkExtents.newBuilder().addExtents(extent)));
                other.close();
                awaitEnd(session);
              }
            }));

    assertThat(read(file)).isEqualTo(random(100, 100));
  }

  @Test
  void objects_of_files_in_the_trash_stay() throws IOException {
    useTrash();
    InodeId file = write(root, "file", random(1, 500));
    vfs.entries().unlink(root, name("file"));
    mountAnew();
    age();

    assertThat(delete(reads).count(ObjectDisposition.USED).objects()).isEqualTo(1);

    new TrashClient(mount.meta).restore(root, List.of(file));
    assertThat(read(file)).isEqualTo(random(1, 500));
  }

  @Test
  void objects_of_a_file_that_is_removed_but_open_stay() throws IOException {
    InodeId file = write(root, "file", random(1, 500));
    mountAnew();
    long handle = vfs.handles().open(file, OpenMode.READ).handle();
    vfs.entries().unlink(root, name("file"));
    age();

    assertThat(delete(reads).count(ObjectDisposition.USED).objects()).isEqualTo(1);

    ByteBuffer content = ByteBuffer.allocate(500);
    vfs.reads().read(handle, 0, content);
    vfs.handles().release(handle);
    assertThat(content.array()).isEqualTo(random(1, 500));
  }

  /** Both scans miss the object, so it is given up. The collector finds the clone. */
  @Test
  void objects_that_clones_carry_from_group_to_group_behind_its_back_stay() throws IOException {
    List<InodeId> homes = List.of(directoryIn(1), directoryIn(2), directoryIn(3));
    AtomicReference<InodeId> file =
        new AtomicReference<>(write(homes.get(2), "file", random(1, 500)));
    mountAnew();
    age();

    LeakedObjectSweep sweep =
        delete(
            meddled(
                (group, request) -> {
                  if (group > 1 && scansChunks(request) && reads.groupOf(file.get()) == group) {
                    file.set(cloneTo(file.get(), homes.get(group - 2), "file"));
                    removeForGood(homes.get(group - 1), "file");
                  }
                }));

    assertThat(sweep.deleted()).isOne();
    assertThat(read(file.get())).isEqualTo(random(1, 500));
    removeForGood(homes.get(0), "file");
    assertThat(stored()).isEmpty();
  }

  @Test
  @Tag("extended")
  void leaked_objects_go_although_files_are_cloned_before_every_request() throws IOException {
    InodeId file = write(root, "file", random(1, 500));
    leak(1);
    age();
    AtomicInteger clones = new AtomicInteger();

    delete(meddled((group, request) -> cloneTo(file, root, "clone" + clones.incrementAndGet())));

    assertThat(stored()).isEqualTo(keysOf(file));
  }

  @Test
  void nothing_is_given_up_below_the_format_version_of_the_fence() throws IOException {
    String lost = leak(1);
    age();
    UncachedMetadataReader held =
        withRouting(
            routing -> routing.toBuilder().setFormatVersion(FormatVersion.PREVIOUS).build());

    assertThatThrownBy(() -> delete(held)).hasMessageContaining("needs format version 13");
    sweep(held, false).run(Instant.now(), tiny());

    assertThat(leaked).containsExactly(lost);
    assertThat(stored()).containsExactly(lost);
  }

  @Test
  void nothing_is_given_up_after_a_restore_during_the_sweep() throws IOException {
    String lost = leak(1);
    age();
    AtomicInteger restores = new AtomicInteger();
    UncachedMetadataReader restored =
        withRouting(
            routing -> {
              Routing.Builder changed = routing.toBuilder();
              changed.getFileSystemBuilder().setRestoredMillis(restores.incrementAndGet());
              return changed.build();
            });

    assertThatThrownBy(() -> delete(restored)).hasMessageContaining("was restored while gc ran");

    awaitCollected();
    assertThat(stored()).containsExactly(lost);
  }

  private UncachedMetadataReader withRouting(UnaryOperator<Routing> change) {
    FileSystemMetadataClient real = reads.reader();
    return new UncachedMetadataReader(
        new FileSystemMetadataClient() {
          @Override
          public List<Session> sessions() throws IOException {
            return real.sessions();
          }

          @Override
          public Routing routing() {
            return change.apply(real.routing());
          }

          @Override
          public Routing latestRouting() throws IOException {
            return change.apply(real.latestRouting());
          }

          @Override
          public CompletableFuture<ReadReply> read(int group, ReadRequest.Builder request) {
            return real.read(group, request);
          }

          @Override
          public Scheduler scheduler() {
            return real.scheduler();
          }
        });
  }

  @Test
  void what_is_not_ours_stays() throws IOException {
    String ours = leak(1);
    List<String> others =
        List.of(
            put(ours + "-copy", 5),
            put(ObjectKeys.data(uuid) + "notes.txt", 5),
            put(ObjectKeys.data(uuid) + "ff/" + ours.substring(ours.lastIndexOf('/') + 1), 5),
            put(ObjectKeys.block(uuid, 77, 16, 5), 5),
            put(ObjectKeys.block(uuid, 77, 0, BLOCK + 1), 5));
    String neighbour = put(ours.replace(uuid, UUID.randomUUID().toString()), 100);
    Files.setLastModifiedTime(fileOf(neighbour), FileTime.fromMillis(1_000_000));
    age();

    assertThat(delete(reads).foreign()).isEqualTo(others.size());
    assertThat(stored()).containsExactlyInAnyOrderElementsOf(others);
    assertThat(fileOf(neighbour)).exists();
    assertThat(fileOf(ObjectKeys.marker(uuid))).exists();
  }

  @Test
  void a_group_that_does_not_answer_or_understand_ends_it_without_deleting() throws IOException {
    String lost = leak(1);
    age();
    List<Predicate<ReadRequest.Builder>> steps =
        List.of(
            request -> request.getScanChunks().getGarbage(),
            InspectionFixture::scansChunks,
            ReadRequest.Builder::hasFenceSlices);
    for (Predicate<ReadRequest.Builder> step : steps) {
      for (ErrorCode refusal : List.of(ErrorCode.TIMED_OUT, ErrorCode.BAD_REQUEST)) {
        UncachedMetadataReader failing =
            meddled(
                (group, request) -> {
                  if (group == 3 && step.test(request)) {
                    throw new ErrorCodeException(refusal);
                  }
                });
        assertThatThrownBy(() -> delete(failing))
            .hasMessageContaining(
                refusal == ErrorCode.TIMED_OUT ? "timed out" : "malformed request");
      }
    }
    assertThat(stored()).containsExactly(lost);
  }

  @Test
  @Tag("extended")
  void a_dry_run_reads_the_metadata_once_with_the_same_result_in_any_memory() throws IOException {
    List<String> lost = new ArrayList<>(leakIntoFirstDirectory());
    List<String> needed = new ArrayList<>();
    for (int i = 0; i < 6; i++) {
      InodeId file = write(root, "file" + i, random(i, 50));
      cloneTo(file, root, "clone" + i);
      needed.addAll(keysOf(file));
      lost.add(leak(1_000_000 + i));
    }
    for (int block = 0; block < 16; block++) { // their keys do not sort like their numbers
      lost.add(
          put(
              ObjectKeys.block(uuid, SliceId.of(new SessionId(7), 2_000_000).value(), block, 9),
              9));
    }
    mountAnew();
    age();

    for (long memory : List.of(Long.MAX_VALUE, 500L, 1L)) {
      List<ReadRequest> sent = new ArrayList<>();
      LeakedObjectSweep sweep =
          sweep(meddled((group, request) -> sent.add(request.build())), memory == 1);
      sweep.run(Instant.now(), new SortSpace(temporary, memory));

      assertThat(sent.stream().filter(each -> scansChunks(each.toBuilder())))
          .hasSize(memory == 1 ? 6 : 3);
      assertThat(leaked).containsExactlyInAnyOrderElementsOf(lost);
      assertThat(sweep.count(ObjectDisposition.LEAKED).objects()).isEqualTo(lost.size());
      assertThat(sweep.count(ObjectDisposition.USED)).isEqualTo(new ObjectCount(6, 300));
    }

    awaitCollected();
    assertThat(stored()).containsExactlyInAnyOrderElementsOf(needed);
    assertThat(OpenSpillFiles.in(temporary)).isEmpty();
  }

  /** Each scan of the chunks precedes a join. */
  @ParameterizedTest
  @ValueSource(ints = {1, 2})
  void a_damaged_temporary_file_ends_it_without_deleting(int scan) throws IOException {
    write(root, "file", random(1, 50));
    leak(1);
    leak(2);
    write(directoryIn(1), "other", random(2, 50));
    mountAnew();
    age();
    AtomicInteger scans = new AtomicInteger();
    UncachedMetadataReader damaging =
        meddled(
            (group, request) -> {
              boolean isDue =
                  scan == 1
                      ? request.getScanChunks().getGarbage() && scans.get() == 3
                      : scansChunks(request) && scans.get() == 3;
              scans.addAndGet(scansChunks(request) ? 1 : 0);
              if (isDue && group == 1) {
                OpenSpillFiles.damage(temporary);
              }
            });

    assertThatThrownBy(() -> delete(damaging)).hasMessageContaining("is damaged");
    assertThat(stored()).hasSize(4);
    assertThat(OpenSpillFiles.in(temporary)).isEmpty();
  }

  /** The garbage row of a removed file names no slices, so no scan of the garbage finds them. */
  @Test
  void what_both_scans_miss_stays_while_a_hold_is_open() throws IOException {
    InodeId file = write(root, "file", random(1, 500));
    List<String> held = keysOf(file);
    mountAnew();
    age();
    placeHold();
    mount.meta.opens().reportNow();
    vfs.entries().unlink(root, name("file"));
    awaitThat(() -> reads.inodes(List.of(file.value())).isEmpty());

    LeakedObjectSweep sweep =
        sweep(
            meddled(
                (group, request) -> {},
                (request, reply) -> reply.toBuilder().clearScanned().build()),
            true);
    sweep.run(Instant.now(), tiny());

    assertThat(sweep.deleted()).isOne();
    assertThat(stored()).isEqualTo(held);
  }

  private void placeHold() throws IOException {
    HoldChange.Builder change =
        HoldChange.newBuilder()
            .setFileSystem(reads.fileSystem().getId())
            .setPlace(PlaceHold.newBuilder().setKind(ObjectHold.Kind.MANUAL_BACKUP).setNonce(1));
    client.callCoordinator(
        CoordinateRequest.newBuilder().setChangeHolds(change), AdminClient.DEFAULT_TIMEOUT);
  }

  /** The collector could not tell the two apart. */
  @Test
  void a_block_that_a_file_has_in_another_length_stays() throws IOException {
    String used = keysOf(write(root, "file", random(1, 500))).get(0);
    String other = put(used.replaceFirst("_500$", "_7"), 7);
    mountAnew();
    age();

    assertThat(delete(reads).deleted()).isZero();

    assertThat(stored()).containsExactlyInAnyOrder(used, other);
  }

  @Test
  void more_leaked_objects_than_fit_in_a_request_are_each_given_up_once() throws IOException {
    MemoryObjectStore bucket = new MemoryObjectStore();
    List<String> needed = keysOf(write(root, "file", random(1, 50)));
    mountAnew();
    List<String> lost = new ArrayList<>();
    for (int i = 0; i < 12_000; i++) {
      long slice = SliceId.of(new SessionId(7), 1 + i / 13).value();
      lost.add(ObjectKeys.block(uuid, slice, i % 13, i % 13 == 12 ? 1 : BLOCK));
    }
    for (String key : Stream.concat(needed.stream(), lost.stream()).toList()) {
      bucket.putAndWait(key, List.of(ByteBuffer.allocate(1)));
    }
    List<String> queued = new ArrayList<>();
    placeHold(); // the cluster's own bucket does not have them

    LeakedObjectSweep sweep =
        new LeakedObjectSweep(
            reads,
            bucket,
            new LeakedObjectSweep.SweepOptions(DAY.negated(), true, Set.of()),
            leaked::add,
            TaskProgressListener.NONE);
    sweep.run(Instant.now(), new SortSpace(temporary, 100_000));

    reads.scan(
        ScanChunks.newBuilder().setGarbage(true),
        page -> {
          for (Slice slice : page.getSlicesList()) {
            ReferencedObjectSet objects = new ReferencedObjectSet();
            objects.add(slice);
            objects.forEach(
                (id, block, length) -> queued.add(ObjectKeys.block(uuid, id, block, length)));
          }
        });
    assertThat(queued.stream().sorted().toList()).isEqualTo(lost.stream().sorted().toList());
    assertThat(leaked).hasSameSizeAs(lost);
    assertThat(sweep.count(ObjectDisposition.LEAKED).objects()).isEqualTo(lost.size());
  }

  @Test
  void the_temporary_directory_is_checked_at_the_start() {
    for (String command : List.of("gc", "fsck")) {
      assertThat(curvefs(command, fileSystem, "--temp-dir", temporary).exit()).isZero();
      assertThat(curvefs(command, fileSystem, "--temp-dir", temporary.resolve("missing")).err())
          .contains("missing is not a writable directory");
    }
  }

  private LocalMount withJournal(
      LossySegments segments, AtomicBoolean isDrained, UnaryOperator<ObjectStore> faults)
      throws IOException {
    return new LocalMount(
        cluster,
        fileSystem,
        MetaOptions.DEFAULTS,
        32 << 20,
        bucket ->
            faults.apply(
                new JournalClaimingObjectStore(
                    bucket, uuid, List.of("/var/journal"), isDrained::get)),
        segments,
        DAY);
  }

  private static ObjectStore losingReplies(ObjectStore bucket) {
    return new ForwardingObjectStore(bucket) {
      @Override
      public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
        return super.put(key, body)
            .thenCompose(done -> CompletableFuture.failedFuture(new IOException("no reply")));
      }
    };
  }

  /** Leaves a block that is acknowledged and uploaded, and not committed. */
  private LossySegments crashWithJournal(byte[] content) throws IOException {
    LossySegments segments = new LossySegments();
    LocalMount staging =
        withJournal(segments, new AtomicBoolean(), LeakedObjectSweepTest::losingReplies);
    SessionId session = staging.meta.session();
    long handle = staging.vfs.handles().createOpen(CALLER, root, name("staged"), 0644).handle();
    staging.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(content));
    staging.vfs.writes().flush(handle);
    awaitThat(() -> stored().stream().anyMatch(key -> ObjectKeys.parseBlock(key).isPresent()));
    LossySegments left = segments.copy();
    staging.crash();
    awaitEnd(session);
    age();
    return left;
  }

  @Test
  void what_a_journal_may_deliver_later_stays_until_it_has() throws Exception {
    byte[] content = random(1, 5000);
    LossySegments left = crashWithJournal(content);

    LeakedObjectSweep sweep = delete(reads);
    assertThat(sweep.count(ObjectDisposition.JOURNAL).objects()).isEqualTo(1);
    assertThat(stored()).hasSize(1);
    assertThat(curvefs("gc", fileSystem).out()).contains(":/var/journal: mount there again");

    AtomicBoolean isDrained = new AtomicBoolean();
    try (LocalMount back = withJournal(left, isDrained, UnaryOperator.identity())) {
      isDrained.set(back.data.backlog().awaitUploaded(Duration.ofMinutes(1)));
    }
    assertThat(read(vfs.paths().child(root, name("staged")))).isEqualTo(content);
    assertThat(delete(reads).count(ObjectDisposition.USED).objects()).isEqualTo(1);
  }

  @Test
  void objects_of_a_journal_that_is_said_to_be_lost_go_with_its_claim() throws IOException {
    crashWithJournal(random(1, 5000));
    String journal = JournalClaimMarker.all(store, uuid).get(0).journal();
    assertThatThrownBy(() -> delete(reads, "0123")).hasMessageContaining("no journal 0123");

    assertThat(delete(reads, journal).deleted()).isEqualTo(1);
    assertThat(stored()).isEmpty();
    assertThat(JournalClaimMarker.all(store, uuid)).isEmpty();
  }

  /** By the time chunks are scanned it has left the garbage, for a row that the scan has passed. */
  @Test
  void what_a_leader_has_announced_for_a_compaction_stays() throws IOException {
    long slice = SliceId.of(new RaftGroupId(1), 5, 5).value();
    String announced = put(ObjectKeys.block(uuid, slice, 0, 100), 100);
    put(ObjectKeys.block(uuid, SliceId.of(new RaftGroupId(1), 6, 5).value(), 0, 100), 100);
    age();
    AtomicBoolean isInUse = new AtomicBoolean();

    LeakedObjectSweep sweep =
        delete(
            meddled(
                (group, request) -> isInUse.compareAndSet(false, scansChunks(request)),
                (request, reply) ->
                    request.getScanChunks().getGarbage() && !isInUse.get()
                        ? reply.toBuilder()
                            .addSlices(Slice.newBuilder().setId(slice).setLength(100).setBlocks(1))
                            .build()
                        : reply));

    assertThat(sweep.count(ObjectDisposition.QUEUED).objects()).isEqualTo(1);
    assertThat(stored()).containsExactly(announced);
  }

  /** Without an age, only the fence stands between a compaction and its objects. */
  @Test
  @Tag("extended")
  void files_that_metaservers_and_the_command_compact_meanwhile_lose_nothing() throws Exception {
    byte[] content = random(1, 40_000);
    InodeId file = write(root, "file", content);
    AtomicBoolean isOver = new AtomicBoolean();
    ExecutorService thread = Executors.newSingleThreadExecutor();
    Future<Long> alarms =
        thread.submit(
            () -> {
              long found = 0;
              do {
                LeakedObjectSweep.SweepOptions all =
                    new LeakedObjectSweep.SweepOptions(Duration.ofDays(-1), true, Set.of());
                LeakedObjectSweep sweep =
                    new LeakedObjectSweep(reads, store, all, key -> {}, TaskProgressListener.NONE);
                sweep.run(Instant.now(), tiny());
                found +=
                    new ObjectIntegrityCheck(reads, store, true, TaskProgressListener.NONE)
                        .run(tiny(), chunk -> {})
                        .damaged();
              } while (!isOver.get());
              return found;
            });
    try {
      for (int i = 0; i < 60; i++) {
        byte[] news = random(i, 300);
        overwrite(file, 500L * i, news);
        System.arraycopy(news, 0, content, 500 * i, news.length);
        write(root, "passing", news);
        vfs.entries().unlink(root, name("passing"));
        if (i == 40) {
          awaitThat(() -> keysOf(file).size() < 32);
        } else if (i > 40 && i % 5 == 0) {
          assertThat(curvefs("compact", fileSystem).exit()).isZero();
        }
      }
    } finally {
      isOver.set(true);
      thread.shutdown();
    }

    assertThat(alarms.get()).isZero();
    assertThat(read(file)).isEqualTo(content);
  }
}
