package io.curvefs.client.tree.clone;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.session.MappedFileClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.SliceCopier;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.CloneTree;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.Quota;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import io.curvefs.proto.Xattr;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ExtentMergePlan;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Clone jobs on a real metaserver, without a kernel. */
@Timeout(120)
class CloneJobTest {
  private static final CallerIdentity OWNER = new CallerIdentity(0, 0);
  private static final JobCaller USER = new JobCaller(10, 20, Set.of(), 0, true);
  private static final int PAGE = BatchClient.ENTRIES;

  private static LocalCluster cluster;
  private static int number;

  private FaultyLink link;
  private LocalMount mount;
  private LocalMount other;
  private InodeId source;
  private long nextSlice = 1L << 60;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    String fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
    link = new FaultyLink(cluster);
    cluster.connectThrough(link.address());
    mount = new LocalMount(cluster, fileSystem);
    cluster.connectThrough(null);
    other = new LocalMount(cluster, fileSystem);
    source = directory(InodeId.ROOT, "src", 0755);
  }

  @AfterEach
  void unmount() throws IOException {
    link.heal();
    mount.close();
    other.close();
    link.close();
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private InodeId directory(InodeId parent, String name, int mode) throws IOException {
    return other.vfs.entries().make(OWNER, parent, name(name), FileType.DIRECTORY, mode, 0).id();
  }

  /** A file whose extent names an object that is never read. */
  private NewEntry.Builder file(String name) {
    Extent.Builder extent =
        Extent.newBuilder().setSlice(nextSlice++).setLength(100).setSliceLength(100);
    return NewEntry.newBuilder()
        .setName(name(name))
        .setInode(Inode.newBuilder().setType(FileType.REGULAR).setMode(0644).setLength(100))
        .addChunks(IndexedChunk.newBuilder().setChunk(Chunk.newBuilder().addExtents(extent)));
  }

  @CanIgnoreReturnValue
  private InodeId create(InodeId parent, NewEntry.Builder entry) throws IOException {
    return other
        .namespace
        .batches()
        .create(CreateBatch.newBuilder().setParent(parent.value()).addEntries(entry).build());
  }

  private void fill(InodeId parent, int files) throws IOException {
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(parent.value());
    IntStream.range(0, files).forEach(i -> batch.addEntries(file("f%04d".formatted(i))));
    other.namespace.batches().create(batch.build());
  }

  private TreeJobContext context(JobCaller caller, int threads) {
    return new TreeJobContext(caller, InodeId.ROOT, threads);
  }

  @CanIgnoreReturnValue
  private TreeStatus runClone(TreeJobContext job, String name) throws IOException {
    job.run(
        new CloneJob(
            mount.vfs.trees(), source, CloneTree.newBuilder().setName(name(name)).build()));
    return job.status();
  }

  @CanIgnoreReturnValue
  private TreeStatus runClone(String name) throws IOException {
    return runClone(context(JobCaller.ROOT, 4), name);
  }

  private InodeId child(InodeId parent, String name) throws IOException {
    return other.namespace.fetchChild(parent, name(name));
  }

  /** Everything that a clone preserves, by path. */
  private Map<String, String> describe(InodeId top) throws IOException {
    Map<String, String> all = new TreeMap<>();
    describe(other.namespace.batches().contents(List.of(top), true).get(0), "", all);
    return all;
  }

  private void describe(InodeContents contents, String path, Map<String, String> all)
      throws IOException {
    Inode inode = contents.getInode();
    InodeContents.Builder kept = contents.toBuilder();
    kept.getInodeBuilder()
        .clearId()
        .clearParent()
        .clearCtime()
        .clearBirthNanos()
        .clearGeneration()
        .clearVersion()
        .clearDataVersion()
        .setExtras(inode.getExtras().toBuilder().clearLinks());
    if (inode.getType() == FileType.REGULAR) {
      kept.getInodeBuilder().clearAtime();
    }
    all.put(path, Base64.getEncoder().encodeToString(kept.build().toByteArray()));
    if (inode.getType() == FileType.DIRECTORY) {
      BatchClient batches = other.namespace.batches();
      List<DirectoryEntry> entries =
          batches.list(new InodeId(inode.getId()), ByteString.EMPTY, 4096).getEntriesList();
      Map<Long, InodeContents> children = new HashMap<>();
      batches
          .contents(
              entries.stream().map(entry -> new InodeId(entry.getDentry().getChild())).toList(),
              true)
          .forEach(child -> children.put(child.getInode().getId(), child));
      for (DirectoryEntry entry : entries) {
        describe(
            children.get(entry.getDentry().getChild()),
            path + "/" + entry.getName().toStringUtf8(),
            all);
      }
    }
  }

  private void assertCloned(String name) throws IOException {
    assertThat(describe(child(InodeId.ROOT, name))).isEqualTo(describe(source));
  }

  private static boolean isCreate(MessageLite request) {
    return request instanceof MutateRequest change && change.getCreateBatch().getEntriesCount() > 0;
  }

  /** Clones while the link is down at the first batch of creates. */
  private TreeStatus cloneAround(FaultyLink.Loss loss, TaskGroup.Task meanwhile) throws Exception {
    CompletableFuture<Boolean> failed = link.failAt(CloneJobTest::isCreate, loss);
    FutureTask<TreeStatus> task = new FutureTask<>(() -> runClone("dst"));
    new Thread(task).start();
    failed.get();
    meanwhile.run();
    link.heal();
    return task.get();
  }

  @Test
  void a_page_of_files_costs_six_requests_and_two_raft_entries_and_then_five_and_one()
      throws IOException {
    fill(source, 4 * PAGE);
    double entries = cluster.counted("curvefs.raft.entries", "kind", "MUTATION");

    assertThat(runClone("first").getCountsMap()).containsEntry(CloneCounts.FILES, 4L * PAGE);

    assertThat(mount.requests("LIST_DIRECTORY")).isEqualTo(4);
    assertThat(mount.requests("GET_CONTENTS")).isEqualTo(1 + 2 * 4);
    assertThat(mount.requests("DRAIN_INLINE_BLOCKS")).isEqualTo(4);
    assertThat(mount.requests("SHARE_FILES")).isEqualTo(4);
    assertThat(mount.requests("CREATE_BATCH")).isEqualTo(4 + 1);
    // The top directory: its creation, its marker's two changes, and its attributes.
    // A session's first change in each of the three groups is proposed twice.
    assertThat(cluster.counted("curvefs.raft.entries", "kind", "MUTATION") - entries)
        .isBetween(2 * 4 + 4.0, 2 * 4 + 4.0 + 3);
    assertCloned("first");

    runClone("second");
    assertThat(mount.requests("SHARE_FILES")).isEqualTo(4);
    assertThat(mount.requests("CREATE_BATCH")).isEqualTo(2 * (4 + 1));
  }

  @Test
  @Tag("extended")
  void a_small_directory_gets_its_entries_and_attributes_in_one_batch() throws IOException {
    for (int i = 0; i < 10; i++) {
      fill(directory(source, "d" + i, 0750), 3);
    }
    runClone("dst");
    assertThat(mount.requests("CREATE")).isEqualTo(11);
    assertThat(mount.requests("CREATE_BATCH")).isEqualTo(11);
    assertCloned("dst");
  }

  @Test
  void a_clone_waits_for_the_mapped_writers_of_its_own_files_only() throws IOException {
    InodeId inside = create(source, file("inside"));
    InodeId outside = create(InodeId.ROOT, file("outside"));
    List<InodeId> recalled = new CopyOnWriteArrayList<>();
    MappedFileClient writer = other.meta.mappedFiles();
    writer.start(
        file -> {
          try {
            other.namespace.setAttributes(
                SetAttributes.newBuilder().setInode(file.value()).setLength(200));
            recalled.add(file);
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        },
        List.of());
    for (InodeId file : List.of(inside, outside)) {
      writer.add(file);
      writer.update(file);
    }

    assertThat(runClone("dst").getCountsMap()).containsEntry(CloneCounts.BYTES, 200L);
    assertThat(recalled).containsExactly(inside);
  }

  @Test
  void hard_links_and_files_moved_between_groups_are_preserved() throws IOException {
    InodeId first = directory(source, "d", 0755);
    InodeId linked = create(first, file("linked"));
    for (int i = 0; i < 4; i++) {
      InodeId directory = directory(source, "d" + i, 0755);
      other.namespace.mutator().link(linked, directory, name("link"));
      create(first, file("moved"));
      other.namespace.mutator().rename(first, name("moved"), directory, name("moved"));
    }

    assertThat(runClone("dst").getCountsMap())
        .containsEntry(CloneCounts.FILES, 5L)
        .containsEntry(CloneCounts.OTHERS, 4L);

    assertCloned("dst");
    InodeId copy = child(InodeId.ROOT, "dst");
    assertThat(child(child(copy, "d3"), "link"))
        .isEqualTo(child(child(copy, "d"), "linked"))
        .isNotEqualTo(linked);
  }

  @Test
  void a_file_too_large_for_a_batch_is_cloned_with_all_its_chunks_and_xattrs() throws IOException {
    NewEntry.Builder large = file("large");
    large.addChunks(file("").getChunks(0).toBuilder().setIndex(40));
    large.getInodeBuilder().setLength(41L * ChunkLayout.CHUNK_BYTES).setMode(04755);
    large.getInodeBuilder().getExtrasBuilder().setCapability(name("capability"));
    for (int i = 0; i < 3; i++) {
      large.addXattrs(
          Xattr.newBuilder().setName(name("user." + i)).setValue(name("v".repeat(60_000))));
    }
    InodeId original = create(source, large);

    assertThat(runClone("dst").getCountsMap())
        .containsEntry(CloneCounts.BYTES, large.getInode().getLength());

    InodeId copy = child(child(InodeId.ROOT, "dst"), "large");
    assertThat(other.meta.reads().chunks(copy, 0, 64).getChunksList())
        .hasSize(2)
        .isEqualTo(other.meta.reads().chunks(original, 0, 64).getChunksList());
    assertThat(other.meta.reads().xattr(copy, name("user.2")).size()).isEqualTo(60_000);
    Attributes attributes = other.namespace.freshAttributes(copy);
    assertThat(attributes.mode()).isEqualTo(04755);
    assertThat(attributes.mtimeSeconds()).isZero();
    assertThat(attributes.extras().getCapability()).isEqualTo(name("capability"));
  }

  @Test
  void a_source_that_is_deleted_or_compacted_before_its_copy_exists_leaves_no_stale_reference()
      throws Exception {
    fill(source, 3);
    InodeId compacted = child(source, "f0001");
    List<Extent> before =
        other.meta.reads().chunks(compacted, 0, 1).getChunks(0).getChunk().getExtentsList();
    SessionId session = other.meta.session();
    Extent after = before.get(0).toBuilder().setSlice(((long) session.value() << 32) + 99).build();

    TreeStatus status =
        cloneAround(
            FaultyLink.Loss.REQUEST,
            () -> {
              other.vfs.entries().unlink(source, name("f0000"));
              other
                  .namespace
                  .content()
                  .compact(
                      ReplaceExtents.newBuilder()
                          .setInode(compacted.value())
                          .addAllBefore(before)
                          .addAfter(after),
                      session);
            });

    assertThat(status.getSkippedList())
        .extracting(TreeProblem::getPath, TreeProblem::getErrno)
        .containsExactly(tuple(name("f0000"), ErrorCode.ENOENT.code()));
    Map<String, String> copies = describe(child(InodeId.ROOT, "dst"));
    Map<String, String> originals = describe(source);
    copies.remove(""); // the source directory has changed since
    originals.remove("");
    assertThat(copies).containsOnlyKeys("/f0001", "/f0002").isEqualTo(originals);
  }

  private void append(InodeId log) throws IOException {
    long length = other.namespace.freshAttributes(log).length();
    CommitExtents.Builder commit =
        CommitExtents.newBuilder().setInode(log.value()).setLength(length + 100);
    commit
        .addChunksBuilder()
        .setIndex(ChunkLayout.chunkIndex(length))
        .addExtentsBuilder()
        .setSlice(nextSlice++)
        .setChunkOffset(ChunkLayout.chunkOffset(length))
        .setLength(100)
        .setSliceLength(100);
    other.namespace.content().commit(commit);
  }

  private void appendAndMerge(InodeId log, int chunk) {
    try {
      append(log);
      append(log);
      List<Extent> before =
          other.meta.reads().chunks(log, chunk, 1).getChunks(0).getChunk().getExtentsList();
      ExtentMergePlan plan = ExtentMergePlan.of(VisibleExtents.of(before).flattened());
      other
          .namespace
          .content()
          .compact(
              ReplaceExtents.newBuilder()
                  .setInode(log.value())
                  .setIndex(chunk)
                  .addAllBefore(before)
                  .addAllAfter(plan.kept())
                  .addAllAfter(SliceCopier.remap(plan.copied(), new SliceId(nextSlice++))),
              other.meta.session());
      append(log);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 40})
  @Tag("extended")
  void a_log_whose_tail_is_merged_during_every_attempt_is_cloned_at_its_first_length(int chunk)
      throws IOException {
    NewEntry.Builder entry = file("log");
    long length = (long) chunk * ChunkLayout.CHUNK_BYTES + 100;
    entry.getInodeBuilder().setLength(length);
    entry.getChunksBuilder(0).setIndex(chunk);
    InodeId log = create(source, entry);
    CompletableFuture<Boolean> unused =
        link.failAt(
            request -> {
              if (isCreate(request)
                  || (request instanceof MutateRequest change && change.hasCommit())) {
                appendAndMerge(log, chunk);
              }
              return false;
            },
            FaultyLink.Loss.REQUEST);

    assertThat(runClone("dst").getSkippedList()).isEmpty();

    InodeId copy = child(child(InodeId.ROOT, "dst"), "log");
    assertThat(other.namespace.freshAttributes(copy).length()).isEqualTo(length);
    assertThat(other.meta.reads().chunks(copy, chunk, 1).getChunks(0).getChunk().getExtentsList())
        .extracting(Extent::getLength)
        .containsExactly(100);
  }

  @Test
  void a_batch_whose_reply_is_lost_with_its_session_is_applied_once() throws Exception {
    InodeId linked = create(source, file("a"));
    other.namespace.mutator().link(linked, source, name("b"));
    SessionId session = mount.meta.session();
    cloneAround(FaultyLink.Loss.REPLY, () -> link.expire(session, other.meta.fileSystem()));
    assertCloned("dst");
  }

  /** Cancels a clone at its first batch of creates. */
  private void interrupt(JobCaller caller) {
    TreeJobContext job = context(caller, 1);
    CompletableFuture<Boolean> unused =
        link.failAt(
            request -> {
              if (isCreate(request)) {
                job.cancel();
              }
              return false;
            },
            FaultyLink.Loss.REQUEST);
    assertThatThrownBy(() -> runClone(job, "dst")).hasMessage("interrupted");
  }

  @Test
  @Tag("extended")
  void a_rerun_keeps_the_true_copies_of_an_interrupted_clone_and_replaces_the_others()
      throws IOException {
    fill(source, PAGE + 10);
    other.namespace.mutator().link(child(source, "f0002"), source, name("z"));
    interrupt(JobCaller.ROOT);
    InodeId copy = child(InodeId.ROOT, "dst");
    assertThat(other.namespace.freshAttributes(copy).mode()).isEqualTo(0700);
    assertThat(describe(copy)).hasSize(1 + PAGE);
    InodeId kept = child(copy, "f0000");
    other.namespace.setAttributes(
        SetAttributes.newBuilder().setInode(child(source, "f0001").value()).setLength(5));

    // One thread, so that the existing name of the linked file is reached first.
    assertThat(runClone(context(JobCaller.ROOT, 1), "dst").getCountsMap())
        .containsEntry(CloneCounts.FILES, PAGE + 10L);

    assertCloned("dst");
    assertThat(child(copy, "f0000")).isEqualTo(kept);
    assertThat(mount.requests("UNLINK")).isEqualTo(1);
    assertThatThrownBy(() -> runClone("dst")).hasMessage("file exists");
  }

  @Test
  void only_its_user_resumes_a_clone_and_only_in_directories_of_their_own() throws IOException {
    other.namespace.setAttributes(
        SetAttributes.newBuilder().setInode(InodeId.ROOT.value()).setMode(0777));
    fill(source, PAGE);
    fill(directory(source, "later", 0755), 1);
    interrupt(USER);
    assertThatThrownBy(() -> runClone("dst")).hasMessage("file exists");

    InodeId foreign = directory(child(InodeId.ROOT, "dst"), "later", 0755);
    assertThatThrownBy(() -> runClone(context(USER, 1), "dst")).hasMessage("permission denied");
    assertThat(describe(foreign)).hasSize(1);
  }

  @Test
  void a_user_clones_only_what_they_may_read_and_create() throws IOException {
    create(source, file("open").addXattrs(Xattr.newBuilder().setName(name("trusted.secret"))));
    NewEntry.Builder secret = file("secret");
    secret.getInodeBuilder().setMode(0640);
    create(source, secret);
    create(directory(source, "closed", 0744), file("inside"));
    other.vfs.entries().make(OWNER, source, name("device"), FileType.BLOCK_DEVICE, 0666, 1);
    assertThatThrownBy(() -> runClone(context(USER, 2), "dst")).hasMessage("permission denied");
    other.namespace.setAttributes(
        SetAttributes.newBuilder().setInode(InodeId.ROOT.value()).setMode(0777));

    TreeStatus status = runClone(context(USER, 2), "dst");

    assertThat(status.getSkippedList())
        .extracting(problem -> problem.getPath().toStringUtf8())
        .containsExactlyInAnyOrder("secret", "closed", "device");
    InodeId copy = child(InodeId.ROOT, "dst");
    assertThat(describe(copy)).containsOnlyKeys("", "/open", "/closed");
    assertThat(other.meta.reads().xattrNames(child(copy, "open"))).isEmpty();
    assertThat(other.namespace.freshAttributes(child(copy, "open")).uid()).isEqualTo(USER.uid());
  }

  @Test
  void both_mounts_see_a_batch_at_once_although_they_had_cached_its_absence() throws IOException {
    for (LocalMount each : List.of(mount, other)) {
      each.namespace.listWithAttributes(source, ByteString.EMPTY);
      assertThatThrownBy(() -> each.namespace.child(source, name("new")))
          .isInstanceOf(ErrorCodeException.class);
    }
    InodeId created = create(source, file("new"));
    assertThat(other.namespace.child(source, name("new"))).isEqualTo(created);
    assertThat(mount.namespace.isLeased(source, name("new"))).isFalse();
    assertThat(other.namespace.listWithAttributes(source, ByteString.EMPTY).entries()).hasSize(1);
  }

  @Test
  @Tag("extended")
  void cloned_directories_are_held_to_the_quota_of_the_owner_that_they_get() throws IOException {
    CallerIdentity user = new CallerIdentity(USER.uid(), USER.gid());
    InodeId outer =
        other.vfs.entries().make(user, source, name("a"), FileType.DIRECTORY, 0755, 0).id();
    other.vfs.entries().make(user, outer, name("b"), FileType.DIRECTORY, 0755, 0);
    QuotaClient quotas = new QuotaClient(mount.meta);
    quotas.setForOwner(QuotaOwners.user(USER.uid()), Quota.newBuilder().setInodesMax(5).build());
    while (quotas.countOwners(List.of(), Duration.ofSeconds(30)).isCounting()) {
      mount.meta.scheduler().pause(Duration.ofMillis(20));
    }

    runClone("fits");

    assertThatThrownBy(() -> runClone("more")).hasMessageContaining("quota");
  }
}
