package io.curvefs.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.admin.check.LeakedObjectSweep;
import io.curvefs.admin.check.ObjectIntegrityCheck;
import io.curvefs.admin.cluster.ClusterCheck;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.inspect.InodePathResolver;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.bulk.BatchRemover;
import io.curvefs.client.meta.bulk.InlineBlockDrain;
import io.curvefs.client.meta.bulk.TreeView;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.UploadWaiter;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RoutedCall;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.trash.TrashEntryIterator;
import io.curvefs.client.meta.usage.FileSystemUsage;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.meta.usage.UsageAggregator;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListPending;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.runtime.rpc.Network;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Clients with the routing from before a split, and scans that a split interrupts. */
class CallersAcrossSplitTest extends InspectionFixture {
  private static final Duration LONG = Duration.ofSeconds(30);

  private final List<LateRoutingNetwork> networks = new ArrayList<>();
  private final List<MetaClient> lateClients = new ArrayList<>();
  @TempDir private Path temporary;

  /** Two directories of one group that the split separates. Scans reach {@code low} first. */
  private InodeId low;

  private InodeId high;
  private GroupSplit split;

  @AfterEach
  void every_late_client_has_met_the_split() {
    lateClients.forEach(MetaClient::close);
    assertThat(networks).allMatch(LateRoutingNetwork::knowsSplit);
  }

  private void makeDirectories(InodeId parent) throws IOException {
    Map<Integer, InodeId> byGroup = new HashMap<>();
    for (int i = 0; high == null; i++) {
      InodeId made = directory(parent, "d" + i);
      InodeId other = byGroup.putIfAbsent(reads.groupOf(made), made);
      if (other != null && other.partition() != made.partition()) {
        low = other.partition() < made.partition() ? other : made;
        high = low.equals(made) ? other : made;
      }
    }
  }

  private void split() throws IOException {
    split(reads.fileSystem(), high.partition());
  }

  private void split(FileSystem of, int partition) throws IOException {
    CoordinateRequest.Builder request = CoordinateRequest.newBuilder();
    request
        .getSplitGroupBuilder()
        .setGroup(of.getPartitionGroups(partition))
        .addMoved(PartitionId.newBuilder().setFileSystem(of.getId()).setPartition(partition));
    split = cluster.coordinate(request).getSplit();
  }

  private <T> T late(RoutedCall<T, IOException> connect) throws IOException {
    networks.add(new LateRoutingNetwork());
    cluster.connectOver(networks.get(networks.size() - 1));
    try {
      return connect.run();
    } finally {
      cluster.connectOver(Network.TCP);
    }
  }

  /** Connects a client that keeps the current routing until its first request to the parent. */
  private MetaClient lateClient() throws IOException {
    MetaClient meta = late(() -> cluster.connect(fileSystem));
    lateClients.add(meta);
    return meta;
  }

  private NamespaceClient lateNamespace() throws IOException {
    return new NamespaceClient(lateClient(), MetaOptions.DEFAULTS);
  }

  private UncachedMetadataReader newReader() throws IOException {
    return new UncachedMetadataReader(new SessionlessFileSystemReader(client, fileSystem));
  }

  /** Creates files that each have a chunk but no object, in the order of their names. */
  private List<InodeId> fill(InodeId directory, int count) throws IOException {
    List<InodeId> files = new ArrayList<>();
    while (files.size() < count) {
      CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(directory.value());
      for (int i = files.size(); i < count && batch.getEntriesCount() < 1000; i++) {
        batch
            .addEntriesBuilder()
            .setName(name("f%04d".formatted(i)))
            .setInode(Inode.newBuilder().setType(FileType.REGULAR).setMode(0644).setLength(1))
            .addChunksBuilder()
            .getChunkBuilder()
            .addExtents(Extent.newBuilder().setLength(1));
      }
      long first = mount.namespace.batches().create(batch.build()).value();
      LongStream.range(first, first + batch.getEntriesCount())
          .forEach(id -> files.add(new InodeId(id)));
    }
    return files;
  }

  @Test
  void a_dump_that_starts_with_the_old_routing_reads_the_children() throws IOException {
    makeDirectories(root);
    Deque<Routing> outdated = new ArrayDeque<>(List.of(client.route("", LONG)));
    split();
    MetadataSnapshot.Source source =
        new MetadataSnapshot.Source(
            client.rpc(),
            client.leaders(),
            timeout -> {
              Routing current = client.route("", timeout);
              return outdated.isEmpty() ? current : outdated.remove();
            },
            MetadataSnapshot.ExitHooks.NONE);

    try (MetadataSnapshot view = MetadataSnapshot.take(source, BackupHold.Purpose.MANUAL)) {
      assertThat(view.header().getGroupsList())
          .containsAll(split.getChildrenList())
          .doesNotContain(split.getParent());
    }
  }

  @Test
  void a_clone_reads_and_shares_the_files_of_both_children() throws IOException {
    makeDirectories(root);
    byte[] content = random(1, 5000);
    List<InodeId> files = List.of(write(low, "f", content), write(high, "f", content));
    NamespaceClient sharer = lateNamespace();
    NamespaceClient lister = lateNamespace();
    NamespaceClient remover = lateNamespace();
    List<InlineBlockDrain> drains = lateNamespace().batches().drains(files);
    MetaClient snapshotter = lateClient();
    try (LocalMount cloner = late(() -> new LocalMount(cluster, fileSystem))) {
      InodeId copy = write(low, "copy", new byte[0]);
      split();

      sharer
          .batches()
          .share(
              files.stream()
                  .map(id -> ShareChunks.newBuilder().setInode(id.value()).addIndexes(0).build())
                  .toList());
      assertThat(lister.batches().contents(files, false))
          .extracting(file -> file.getChunks(0).getChunk().getShared())
          .containsExactly(true, true);
      assertThat(remover.remover().inodes(files)).hasSize(2);
      assertThat(drains.get(0).isComplete()).isTrue();
      try (TreeView view = TreeView.open(snapshotter, () -> {}, reason -> {})) {
        assertThat(view.contents(files, false)).hasSize(2);
      }

      long handle = cloner.vfs.handles().open(copy, OpenMode.WRITE).handle();
      assertThat(cloner.vfs.trees().cloneRange(files.get(1), copy, 0, content.length)).isPositive();
      cloner.vfs.handles().release(handle);
      reads.reader().latestRouting();
      removeForGood(high, "f");
      assertThat(read(copy)).isEqualTo(content);
    }
  }

  @Test
  @Tag("extended")
  void the_trash_lists_restores_and_purges_each_entry_once() throws IOException {
    useTrash();
    makeDirectories(root);
    List<InodeId> removed = new ArrayList<>(fill(low, 1100)); // more than the two pages in memory
    for (String name : List.of("a", "f0700x", "f1090x", "z")) {
      removed.add(write(high, name, new byte[0]));
      vfs.entries().rename(high, name(name), low, name(name));
    }
    BatchRemover remover = mount.namespace.remover();
    for (int i = 0; i < 2; i++) {
      ReadReply page = mount.namespace.batches().list(low, ByteString.EMPTY, 1000);
      remover.remove(low, remover.withInodes(page.getEntriesList()));
    }
    TrashEntryIterator names = new TrashClient(lateClient()).names(low);
    List<Inode> listed = new ArrayList<>(names.next());
    TrashClient restorer = new TrashClient(lateClient());
    TrashClient purger = new TrashClient(lateClient());
    TrashClient clocks = new TrashClient(lateClient());
    split();

    for (List<Inode> same = names.next(); !same.isEmpty(); same = names.next()) {
      listed.addAll(same);
    }
    assertThat(listed).extracting(entry -> entry.getTrashed().getName().toStringUtf8()).isSorted();
    assertThat(listed.stream().map(Inode::getId).sorted())
        .isEqualTo(removed.stream().map(InodeId::value).sorted().toList());
    assertThat(clocks.clockSkewMillis()).isNotNegative();

    restorer.restore(low, List.of(removed.get(0), removed.get(1100))); // f0000 and a
    purger.empty(listed.subList(listed.size() - 3, listed.size())); // f1098, f1099 and z
    assertThat(curvefs("trash", "list", fileSystem).out())
        .contains("/f0001", "/f0700x", "/f1097")
        .doesNotContain("/f0000", "/a\n", "/f1098", "/f1099", "/z");
  }

  @Test
  void quotas_and_statfs_count_each_file_once() throws IOException {
    InodeId top = directory(root, "top");
    new QuotaClient(mount.meta).set(top, Quota.newBuilder().setBytesMax(1 << 20).build());
    awaitThat(() -> !new QuotaClient(mount.meta).count(List.of(), LONG).isRecounting());
    makeDirectories(top);
    List<InodeId> files = new ArrayList<>();
    for (InodeId directory : List.of(low, high)) {
      files.add(write(directory, "kept", random(1, 8192)));
      write(directory, "removed", random(2, 16_384));
    }
    QuotaUse before = new QuotaClient(mount.meta).count(List.of(), LONG).uses().get(top);
    FileSystemUsage usage = UsageAggregator.of(mount.meta, "");
    QuotaClient quotas = new QuotaClient(lateClient());
    MetaClient statfs = lateClient();
    Routing routing = client.route(fileSystem, LONG);
    split();

    assertThat(before.getBytes()).isEqualTo(2 * (8192 + 16_384));
    assertThat(quotas.count(List.of(), LONG).uses().get(top)).isEqualTo(before);
    assertThat(UsageAggregator.of(statfs, "")).isEqualTo(usage);
    ReadRequest.Builder get = ReadRequest.newBuilder().setGetUsage(GetUsage.getDefaultInstance());
    assertThat(
            client.readAll(routing, get, LONG).values().stream()
                .mapToLong(ReadReply::getUsedInodes)
                .sum())
        .isEqualTo(usage.inodes());

    for (int length : new int[] {4096, 65_536}) {
      for (InodeId file : files) {
        vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(length));
      }
      assertThat(quotas.count(List.of(), LONG).uses().get(top).getBytes())
          .isEqualTo(2 * (length + 16_384));
    }
    reads.reader().latestRouting();
    removeForGood(low, "removed");
    removeForGood(high, "removed");
    assertThat(quotas.count(List.of(), LONG).uses().get(top))
        .isEqualTo(
            before.toBuilder().setBytes(2 * 65_536).setInodes(before.getInodes() - 2).build());
    assertThat(curvefs("quota", "check", fileSystem).exit()).isZero();

    removeForGood(low, "kept");
    removeForGood(high, "kept");
    assertThat(quotas.count(List.of(), LONG).uses().get(top))
        .isEqualTo(before.toBuilder().setBytes(0).setInodes(before.getInodes() - 4).build());
    assertThat(UsageAggregator.of(statfs, "").bytes()).isZero();
  }

  @Test
  @Tag("extended")
  void pending_uploads_are_listed_polled_and_awaited_in_both_children() throws IOException {
    makeDirectories(root);
    byte[] content = random(1, 300_000);
    AtomicReference<FaultyObjectStore> bucket = new AtomicReference<>();
    UnaryOperator<ObjectStore> faults =
        real -> bucket.updateAndGet(none -> new FaultyObjectStore(real, 1));
    try (LocalMount writer =
        late(
            () ->
                new LocalMount(
                    cluster,
                    fileSystem,
                    MetaOptions.DEFAULTS,
                    32 << 20,
                    faults,
                    new LossySegments(),
                    LONG))) {
      bucket
          .get()
          .failOften(FaultyObjectStore.Operation.PUT, 1, ObjectStoreException.Kind.UNREACHABLE);
      List<InodeId> files = new ArrayList<>();
      for (InodeId directory : List.of(low, high)) {
        long handle = writer.vfs.handles().createOpen(CALLER, directory, name("f"), 0644).handle();
        files.add(writer.vfs.handles().inodeOf(handle));
        writer.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(content));
        writer.vfs.writes().flushOnClose(handle);
        writer.vfs.handles().release(handle);
      }
      List<PendingWrite> marks = reads.inode(files.get(1)).getPendingList();
      assertThat(marks).isNotEmpty();
      UploadWaiter waiter = lateNamespace().uploads();
      split();

      List<InodeId> listed = new ArrayList<>();
      reads.scan(
          reads.groups(),
          after ->
              ReadRequest.newBuilder().setListPending(ListPending.newBuilder().setAfter(after)),
          page -> page.getInodesList().forEach(file -> listed.add(new InodeId(file.getId()))));
      assertThat(listed).containsExactlyInAnyOrderElementsOf(files);
      awaitThat(() -> networks.get(0).polledGroups.containsAll(split.getChildrenList()));
      waiter.await(files.get(1), marks, upload -> bucket.get().heal());
      for (InodeId file : files) {
        assertThat(read(file)).isEqualTo(content);
      }
    }
  }

  /** Returns a reader that runs a step once, before the first request of some kind. */
  private UncachedMetadataReader before(Predicate<ReadRequest.Builder> kind, Meddler step) {
    AtomicBoolean isDone = new AtomicBoolean();
    return meddled(
        (group, request) -> {
          if (kind.test(request) && !isDone.getAndSet(true)) {
            step.before(group, request);
          }
        });
  }

  private static boolean asksForSecondPage(ReadRequest.Builder request) {
    return scansChunks(request) && !request.getScanChunks().getAfter().isEmpty();
  }

  @Test
  @Tag("extended")
  void fsck_sees_each_file_once_when_its_scan_is_interrupted() throws IOException {
    makeDirectories(root);
    InodeId early = write(low, "early", random(1, 100));
    fill(low, 2100);
    List<InodeId> damaged =
        List.of(early, write(low, "late", random(2, 100)), write(high, "late", random(3, 100)));
    for (InodeId file : damaged) {
      store.delete(keysOf(file));
    }
    UncachedMetadataReader interrupted =
        before(CallersAcrossSplitTest::asksForSecondPage, (group, request) -> split());

    ObjectIntegrityCheck.BucketCheckResult found =
        new ObjectIntegrityCheck(interrupted, store, false, TaskProgressListener.NONE)
            .run(new SortSpace(temporary, 1 << 20), chunk -> {});

    assertThat(split).isNotNull();
    assertThat(found.files()).isEqualTo(2103);
    assertThat(found.damaged()).isEqualTo(3);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  @Tag("extended")
  void gc_deletes_only_what_is_leaked(boolean splitsAfterTheFence) throws IOException {
    makeDirectories(root);
    InodeId copy = write(low, "copy", new byte[0]);
    fill(low, 2100);
    InodeId original = write(high, "original", random(1, 100));
    List<String> used = new ArrayList<>(keysOf(original));
    used.addAll(keysOf(write(low, "late", random(2, 100))));
    used.addAll(keysOf(write(high, "late", random(3, 100))));
    leak(1);
    mountAnew();
    age();
    AtomicBoolean hasMoved = new AtomicBoolean();
    UncachedMetadataReader interrupted =
        meddled(
            (group, request) -> {
              // The only reference moves from a file ahead of the scan to one behind it.
              if (asksForSecondPage(request) && !hasMoved.getAndSet(true)) {
                long handle = vfs.handles().open(copy, OpenMode.WRITE).handle();
                assertThat(vfs.trees().cloneRange(original, copy, 0, 100)).isPositive();
                vfs.handles().release(handle);
                removeForGood(high, "original");
              }
              if (split == null
                  && (splitsAfterTheFence
                      ? request.hasQueueLeakedObjects()
                      : asksForSecondPage(request))) {
                split();
              }
            });

    sweep(interrupted);

    assertThat(split).isNotNull();
    assertThat(stored()).containsExactlyInAnyOrderElementsOf(used);
    assertThat(read(copy)).isEqualTo(random(1, 100));
  }

  private void sweep(UncachedMetadataReader through) throws IOException {
    LeakedObjectSweep.SweepOptions delete =
        new LeakedObjectSweep.SweepOptions(Duration.ofDays(1), true, Set.of());
    new LeakedObjectSweep(through, store, delete, key -> {}, TaskProgressListener.NONE)
        .run(Instant.now(), new SortSpace(temporary, 1 << 20));
    awaitCollected();
  }

  @Test
  void gc_does_not_ask_a_child_that_has_no_partition_of_the_file_system() throws IOException {
    List<String> used = keysOf(write(root, "file", random(1, 100)));
    leak(1);
    cluster.createFileSystem("neighbour");
    FileSystem neighbour = client.route("neighbour", LONG).getFileSystem();
    int partition = neighbour.getPartitionGroupsList().indexOf(reads.groupOf(root));
    mountAnew();
    age();

    sweep(before(InspectionFixture::scansChunks, (group, request) -> split(neighbour, partition)));

    assertThat(stored()).isEqualTo(used);
  }

  @Test
  @Tag("extended")
  void commands_that_inspect_files_and_groups_follow_the_split() throws IOException {
    makeDirectories(root);
    List<Long> ids =
        List.of(write(low, "f", random(1, 100)).value(), write(high, "f", random(2, 100)).value());
    List<Inode> files = reads.inodes(ids);
    Map<Long, List<String>> paths =
        new InodePathResolver(reads, TaskProgressListener.NONE).of(files);
    UncachedMetadataReader ofInodes = newReader();
    UncachedMetadataReader ofChunks = newReader();
    UncachedMetadataReader ofPaths = newReader();
    UncachedMetadataReader ofUploads = newReader();
    split();

    assertThat(ofInodes.inodes(ids)).containsExactlyInAnyOrderElementsOf(files);
    List<Long> withChunks = new ArrayList<>();
    ofChunks.chunks(files, (file, chunk) -> withChunks.add(file.value()));
    assertThat(withChunks).containsExactlyInAnyOrderElementsOf(ids);
    assertThat(new InodePathResolver(ofPaths, TaskProgressListener.NONE).of(files))
        .isEqualTo(paths);
    ofUploads.awaitUploads(new InodeId(ids.get(1)));
    assertThat(ClusterCheck.run(client, 1 << 30).hasPassed()).isTrue();
  }
}
