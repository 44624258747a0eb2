package io.curvefs.client.tree.importing;

import static io.curvefs.id.InodeId.ROOT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.clone.CloneJob;
import io.curvefs.client.tree.restore.RollbackJob;
import io.curvefs.client.tree.restore.SnapshotRestoreJob;
import io.curvefs.client.tree.snapshot.SnapshotCreateJob;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.CheckSource;
import io.curvefs.proto.CloneTree;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportEntry;
import io.curvefs.proto.ImportOpenSource;
import io.curvefs.proto.ImportPage;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportTree;
import io.curvefs.proto.MoveSourcesRequest;
import io.curvefs.proto.PutSourceRequest;
import io.curvefs.proto.RollBackTree;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SnapshotTree;
import io.curvefs.proto.SourceUsers;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** An object is written as "path" or "path=size"; its size also serves as its ETag. */
@Timeout(180)
class ImportJobTest {
  private static final CallerIdentity OWNER = new CallerIdentity(0, 0);
  private static final JobCaller USER = new JobCaller(10, 20, Set.of(), 0, true);

  private static LocalCluster cluster;
  private static int number;

  private LocalMount mount;
  private ImportTree.Builder request;
  private JobCaller caller = JobCaller.ROOT;
  private InodeId destination = ROOT;
  private int threads = 4;
  private String versionId = "";
  private boolean isComplete = true;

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
    PutSourceRequest.Builder put =
        PutSourceRequest.newBuilder()
            .setKnowsMovedSources(true)
            .setFileSystem(fileSystem)
            .setSource(ImportSource.newBuilder().setStore(cluster.bucket()).setPrefix("set/"));
    ImportSource source =
        cluster.coordinate(CoordinateRequest.newBuilder().setPutSource(put)).getSource();
    request = ImportTree.newBuilder().setSource(source).setPrefix("set/v1/").setUmask(027);
    mount = new LocalMount(cluster, fileSystem);
  }

  @AfterEach
  void unmount() throws IOException {
    mount.close();
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static ImportEntry entry(String object) {
    String[] parts = object.split("=", -1);
    long size = parts.length > 1 ? Long.parseLong(parts[1]) : object.endsWith("/") ? 0 : 1;
    ImportEntry.Builder entry =
        ImportEntry.newBuilder().setPath(parts[0]).setSize(size).setEtag("etag" + size);
    return (parts.length > 2 ? entry.setProblem(parts[2]) : entry).build();
  }

  @CanIgnoreReturnValue
  private TreeStatus run(String... objects) throws IOException {
    return runPages(List.of(Arrays.asList(objects)));
  }

  @CanIgnoreReturnValue
  private TreeStatus runPages(List<List<String>> pages) throws IOException {
    ByteArrayOutputStream input = new ByteArrayOutputStream();
    for (List<String> page : pages) {
      ImportPage.newBuilder()
          .addAllEntries(
              page.stream()
                  .map(object -> entry(object).toBuilder().setVersionId(versionId).build())
                  .toList())
          .build()
          .writeDelimitedTo(input);
    }
    ImportPage.newBuilder().setComplete(isComplete).build().writeDelimitedTo(input);
    TreeJobContext job = new TreeJobContext(caller, destination, threads);
    assertThat(job.offerInput(ByteString.copyFrom(input.toByteArray()))).isTrue();
    assertThat(job.offerInput(ByteString.EMPTY)).isTrue();
    job.run(new ImportJob(mount.vfs, request.build()));
    return job.status();
  }

  private static Map<String, Long> counts(TreeStatus status) {
    Map<String, Long> counts = new TreeMap<>(status.getCountsMap());
    counts.values().removeIf(count -> count == 0);
    counts.keySet().removeAll(Set.of(ImportJob.OBJECTS, ImportJob.BYTES));
    return counts;
  }

  private static List<String> reported(TreeStatus status, TreeProblem.Kind kind) {
    return status.getSkippedList().stream()
        .filter(problem -> problem.getKind() == kind)
        .map(problem -> problem.getPath().toStringUtf8())
        .toList();
  }

  @Test
  void a_refresh_after_a_move_replaces_only_what_has_changed() throws IOException {
    versionId = "first";
    run("same", "empty=0", "changed", "deleted");
    ImportSource.Builder moved = request.getSourceBuilder();
    moved.getStoreBuilder().setBucket("copy").setEndpoint("http://127.0.0.1:9");
    MoveSourcesRequest.Builder move =
        MoveSourcesRequest.newBuilder()
            .setFileSystem(mount.meta.fileSystem().getName())
            .addSources(moved);
    cluster.coordinate(CoordinateRequest.newBuilder().setMoveSources(move));
    assertThat(counts(run("same", "empty=0"))).isEqualTo(Map.of(ImportJob.UNCHANGED, 2L));

    // through another source, as an import of the whole bucket does
    PutSourceRequest.Builder put =
        PutSourceRequest.newBuilder()
            .setKnowsMovedSources(true)
            .setFileSystem(move.getFileSystem())
            .setSource(moved.clone().clearPrefix());
    request.setSource(
        cluster.coordinate(CoordinateRequest.newBuilder().setPutSource(put)).getSource());
    request.setDelete(true);
    versionId = "of the copy";
    assertThat(counts(run("same", "empty=0", "changed=2")))
        .containsEntry(ImportJob.UNCHANGED, 2L)
        .containsEntry(ImportJob.REMOVED, 1L)
        .hasSize(3);
    assertThat(tree()).containsExactlyInAnyOrder("same", "empty=0", "changed=2");
  }

  /** The whole tree, in the notation of objects. */
  private List<String> tree() throws IOException {
    List<String> found = new ArrayList<>();
    walk(ROOT, "", found);
    return found;
  }

  private void walk(InodeId directory, String prefix, List<String> found) throws IOException {
    for (DirectoryEntry entry :
        mount.namespace.batches().list(directory, ByteString.EMPTY, 1024).getEntriesList()) {
      String path = prefix + entry.getName().toStringUtf8();
      Attributes inode = mount.namespace.attributes(new InodeId(entry.getDentry().getChild()));
      if (inode.isDirectory()) {
        found.add(path + "/");
        walk(inode.id(), path + "/", found);
      } else {
        found.add(inode.length() == 1 ? path : path + "=" + inode.length());
      }
    }
  }

  private Attributes find(String path) throws IOException {
    InodeId id = ROOT;
    for (String part : path.split("/", -1)) {
      id = mount.namespace.child(id, name(part));
    }
    return mount.namespace.attributes(id);
  }

  private SetAttributes.Builder change(String path) throws IOException {
    return SetAttributes.newBuilder().setInode(find(path).id().value());
  }

  private static List<List<String>> numbered(int pages, int size) {
    return IntStream.range(0, pages)
        .mapToObj(
            page ->
                IntStream.range(page * 1000, page * 1000 + 1000)
                    .mapToObj(i -> "f%05d=%d".formatted(i, size))
                    .toList())
        .toList();
  }

  @Test
  @Tag("extended")
  void the_classes_of_a_dataset_are_spread_over_all_groups() throws IOException {
    List<String> classes = IntStream.range(100, 160).mapToObj(i -> i + "th").toList();
    run(classes.stream().map(label -> "train/" + label + "/image").toArray(String[]::new));

    InodeId train = mount.namespace.child(ROOT, name("train"));
    Set<Integer> groups = new HashSet<>();
    for (String label : classes) {
      groups.add(mount.meta.groupOf(mount.namespace.child(train, name(label))).value());
    }
    assertThat(groups).hasSize(3);
  }

  @Test
  void a_page_costs_four_requests_and_its_unchanged_refresh_one() throws IOException {
    TreeStatus first = runPages(numbered(3, 5));

    assertThat(counts(first)).isEqualTo(Map.of("added", 3000L));
    assertThat(first.getCountsMap()).containsEntry("bytes", 15_000L);
    assertThat(mount.requests("CREATE_BATCH")).isEqualTo(3 * 4 + 1);
    assertThat(mount.requests("LIST_DIRECTORY")).isEqualTo(1);

    assertThat(counts(runPages(numbered(3, 5)))).isEqualTo(Map.of("unchanged", 3000L));
    assertThat(mount.requests("CREATE_BATCH")).isEqualTo(3 * 4 + 1);
    assertThat(mount.requests("LIST_DIRECTORY")).isEqualTo(1 + 1 + 3);
  }

  @Test
  void each_key_is_imported_or_skipped() throws IOException {
    String longest = "é".repeat(127) + "x";
    List<String> bad =
        List.of("../up", "./here", "/root", "a//b", "d/..", "nul\0", longest + "x", "huge", "cold");
    List<String> good =
        List.of(" +%20", "\1", "empty=0", "marker/", "six=6442450944", "ä/", "ä/😀", longest);
    List<String> page = new ArrayList<>(bad.subList(0, 7));
    page.addAll(good);
    page.addAll(List.of("=0", "huge=" + (6L << 40), "cold=1=archived", "data/=3"));

    TreeStatus status = runPages(List.of(page));

    assertThat(tree()).containsAll(good).contains("data/").hasSize(good.size() + 1);
    assertThat(reported(status, TreeProblem.Kind.SKIPPED))
        .containsAll(bad)
        .contains("data/")
        .hasSize(bad.size() + 1);
    assertThat(find("empty").mode()).isEqualTo(0640);
    assertThat(find("marker").mode()).isEqualTo(0750);
    assertThat(counts(runPages(List.of(page)))).isEqualTo(Map.of("unchanged", 6L, "skipped", 10L));
  }

  @Test
  void a_directory_wins_over_an_object_of_its_name_in_any_order_of_pages() throws IOException {
    threads = 1;
    List<List<String>> pages =
        List.of(List.of("a", "a.txt"), List.of("a/b", "b", "b/c/d"), List.of("c/d"), List.of("c"));

    for (boolean dryRun : new boolean[] {true, false, false}) {
      request.setDryRun(dryRun);
      assertThat(reported(runPages(pages), TreeProblem.Kind.SKIPPED))
          .containsExactlyInAnyOrder("a", "b", "c");
    }
    assertThat(tree()).containsExactly("a/", "a/b", "a.txt", "b/", "b/c/", "b/c/d", "c/", "c/d");
  }

  @Test
  void an_empty_object_with_the_name_of_a_directory_is_its_marker() throws IOException {
    run("was-empty=0");
    List<List<String>> pages =
        List.of(
            List.of("a=0"),
            List.of("a/b", "byte/=1", "file=0", "was-empty=0"),
            List.of("was-empty/x"));
    for (int round = 0; round < 4; round++) {
      request.setDryRun(round == 0).setDelete(round == 3);
      assertThat(counts(runPages(pages))).doesNotContainKeys("skipped", "kept");
    }
    assertThat(tree()).containsExactly("a/", "a/b", "byte/", "file=0", "was-empty/", "was-empty/x");
  }

  @Test
  void a_refresh_follows_the_source_keeps_local_changes_and_does_what_its_dry_run_said()
      throws IOException {
    run(
        "changed",
        "cold",
        "dir/x",
        "edited",
        "edited-gone",
        "file",
        "gone",
        "marked/",
        "marked/x",
        "old/deep/x",
        "renamed",
        "same",
        "x.log");
    mount.vfs.attributes().set(change("changed").setMode(04600).setUid(7));
    mount.vfs.attributes().set(change("edited").setLength(9));
    mount.vfs.attributes().set(change("edited-gone").setLength(9));
    mount.namespace.mutator().rename(ROOT, name("renamed"), ROOT, name("moved"));
    mount.vfs.entries().make(OWNER, ROOT, name("mine"), FileType.REGULAR, 0644, 0);
    mount.vfs.entries().make(OWNER, ROOT, name("outputs"), FileType.DIRECTORY, 0755, 0);
    InodeId before = find("changed").id();
    List<String> unchanged = tree();
    String[] listing = {
      "changed=2", "cold=1=archived", "dir", "edited=2", "file/x", "marked/", "mine", "new", "same"
    };
    request.setDelete(true).addExclude("*.log");

    request.setDryRun(true);
    TreeStatus preview = run(listing);
    assertThat(tree()).isEqualTo(unchanged);
    request.setDryRun(false);
    TreeStatus status = run(listing);

    assertThat(tree())
        .containsExactly(
            "changed=2",
            "cold",
            "dir",
            "edited=9",
            "edited-gone=9",
            "file/",
            "file/x",
            "marked/",
            "mine=0",
            "moved",
            "new",
            "outputs/",
            "same",
            "x.log");
    assertThat(reported(status, TreeProblem.Kind.KEPT))
        .containsExactlyInAnyOrder("edited", "edited-gone", "mine");
    assertThat(find("changed").id()).isNotEqualTo(before);
    assertThat(find("changed")).extracting("mode", "uid").containsExactly(0600, 7);
    assertThat(counts(status)).isEqualTo(counts(preview)).containsEntry("removed", 5L);
    assertThat(reported(preview, TreeProblem.Kind.WOULD_REMOVE))
        .containsExactlyInAnyOrder(
            "dir/x", "dir/", "file", "gone", "marked/x", "old/deep/x", "old/deep/", "old/");
    assertThat(reported(preview, TreeProblem.Kind.WOULD_ADD))
        .containsExactlyInAnyOrder("dir", "file/x", "new");
  }

  @Test
  void nothing_is_removed_without_delete_or_after_an_incomplete_listing_or_for_another_prefix()
      throws IOException {
    run("a", "b");

    assertThat(reported(run("a/x"), TreeProblem.Kind.SKIPPED)).containsExactly("a/x");
    request.setDelete(true);
    isComplete = false;
    assertThatThrownBy(() -> run("a")).hasMessage("the listing is incomplete");
    isComplete = true;
    request.setPrefix("set/v2/");
    run();

    assertThat(tree()).containsExactly("a", "b");
  }

  @Test
  void a_file_in_a_recreated_directory_is_updated_in_any_raft_group() throws IOException {
    run("d/f");
    mount.vfs.attributes().set(change("d/f").setMode(0600));
    for (int size = 2; size < 6; size++) {
      InodeId next =
          mount.vfs.entries().make(OWNER, ROOT, name("next"), FileType.DIRECTORY, 0755, 0).id();
      mount.namespace.mutator().rename(find("d").id(), name("f"), next, name("f"));
      mount.namespace.mutator().rename(ROOT, name("next"), ROOT, name("d"));

      assertThat(counts(run("d/f=" + size))).isEqualTo(Map.of("updated", 1L));

      assertThat(tree()).containsExactly("d/", "d/f=" + size);
      assertThat(find("d/f").mode()).isEqualTo(0600);
    }
  }

  @Test
  void the_callers_permissions_apply_and_links_are_not_followed() throws IOException {
    request.setUmask(022);
    run("closed/gone", "closed/old", "gone", "old");
    mount.vfs.attributes().set(SetAttributes.newBuilder().setInode(ROOT.value()).setMode(01777));
    mount.vfs.entries().symlink(OWNER, ROOT, name("link"), name("."));
    caller = USER;
    request.setDelete(true);

    TreeStatus status = run("closed/d/x", "closed/new", "closed/old=2", "link/x", "new", "old=2");

    assertThat(reported(status, TreeProblem.Kind.SKIPPED))
        .containsExactlyInAnyOrder(
            "closed/d/x", "closed/gone", "closed/new", "closed/old", "gone", "link/x", "old");
    assertThat(tree())
        .containsExactly("closed/", "closed/gone", "closed/old", "gone", "link", "new", "old");
    assertThat(find("new")).extracting("uid", "gid").containsExactly(10, 20);
  }

  @Test
  void a_refresh_that_cannot_keep_the_group_gives_nobody_more_access() throws IOException {
    run("ours", "secret");
    mount.vfs.attributes().set(SetAttributes.newBuilder().setInode(ROOT.value()).setMode(0777));
    mount.vfs.attributes().set(change("ours").setGid(20).setMode(0640));
    mount.vfs.attributes().set(change("secret").setGid(99).setMode(0640));
    caller = USER;

    run("ours=2", "secret=2");

    assertThat(find("ours")).extracting("length", "gid", "mode").containsExactly(2L, 20, 0640);
    assertThat(find("secret")).extracting("length", "gid", "mode").containsExactly(2L, 20, 0600);
  }

  @Test
  void a_request_needs_the_sources_nonce_and_stays_in_its_prefix() throws IOException {
    request.setPrefix("other/");
    assertThatThrownBy(() -> run("a")).isInstanceOf(TreeJobException.class);
    request.setPrefix("set/").getSourceBuilder().clearNonce();
    assertThatThrownBy(() -> run("a")).hasMessageContaining("not registered");
    CheckSource check = CheckSource.newBuilder().setSource(request.getSource().getId()).build();
    TreeJob job = new SourceCheckJob(mount.meta, SourcePolicy.DEFAULT, check);
    assertThatThrownBy(() -> new TreeJobContext(caller, ROOT, 1).run(job))
        .hasMessageContaining("not registered");

    assertThat(tree()).isEmpty();
  }

  @CanIgnoreReturnValue
  private TreeStatus runWithoutToken(ImportTree.Builder tree) throws IOException {
    ImportOpenSource open =
        ImportOpenSource.newBuilder().setBucket("datasets").setTree(tree).build();
    TreeJobContext job = new TreeJobContext(caller, destination, threads);
    job.run(new OpenSourceImportJob(mount.vfs, SourcePolicy.DEFAULT, open));
    return job.status();
  }

  @Test
  void the_mount_lists_a_source_for_the_users_to_whom_it_is_open() throws IOException {
    mount.vfs.attributes().set(SetAttributes.newBuilder().setInode(ROOT.value()).setMode(01777));
    String blocks = mount.meta.fileSystem().getUuid() + "/";
    try (MemoryS3Server s3 = MemoryS3Server.start()) {
      for (String key : List.of("set/a", "set/b.tmp", "next/c", blocks + "block")) {
        s3.bucket("datasets").put(key, "x");
      }
      String other = "0190a5c2-7b1e-7c33-9d4f-2b6a8e1c5d70";
      for (String copy : List.of("", "replica/")) {
        s3.bucket("datasets").put(copy + ObjectKeys.block(other, 1, 0, 1), "x");
        s3.bucket("datasets").put(copy + other + "/meta/20261228T211900.123Z/000000", "x");
      }
      s3.bucket("datasets").put(other + "/meta/info.json", "x");
      PutSourceRequest.Builder put =
          PutSourceRequest.newBuilder()
              .setKnowsMovedSources(true)
              .setFileSystem(mount.meta.fileSystem().getName())
              .setUsers(SourceUsers.newBuilder().addGids(30));
      put.getSourceBuilder()
          .setStore(cluster.bucket().toBuilder().setBucket("datasets").setEndpoint(s3.endpoint()));
      ImportSource source =
          cluster.coordinate(CoordinateRequest.newBuilder().setPutSource(put)).getSource();
      ImportTree.Builder tree = ImportTree.newBuilder().setPrefix("set/").addExclude("*.tmp");
      caller = USER;
      assertThatThrownBy(() -> runWithoutToken(tree))
          .hasMessageContaining("s3://datasets/set/ --allow-user 10");

      caller = new JobCaller(10, 20, Set.of(30), 0, true);
      assertThat(runWithoutToken(tree).getCountsMap()).containsEntry(ImportListing.EXCLUDED, 1L);
      assertThat(find("a")).extracting("uid", "gid").containsExactly(10, 20);
      assertThatThrownBy(() -> runWithoutToken(tree.clone().setPrefix("set/../next/")))
          .hasMessageContaining("'..'");
      runWithoutToken(tree.clone().setPrefix(blocks));
      // An open source does not let the caller supply keys.
      request.setSource(source.toBuilder().clearNonce());
      assertThatThrownBy(() -> run("forged")).hasMessageContaining("not registered");
      assertThat(tree()).containsExactly("a");
      // The blocks and backups of another file system are left out, but not similar keys.
      assertThat(runWithoutToken(tree.clone().setPrefix(other + "/")).getCountsMap())
          .containsEntry(ImportListing.EXCLUDED, 2L);
      assertThat(runWithoutToken(tree.clone().setPrefix("replica/")).getCountsMap())
          .containsEntry(ImportListing.EXCLUDED, 2L);
      assertThat(tree()).contains("meta/info.json");

      cluster.coordinate(
          CoordinateRequest.newBuilder().setPutSource(put.setUsers(SourceUsers.newBuilder())));
      assertThatThrownBy(() -> runWithoutToken(tree)).hasMessageContaining("not open to you");
    }
  }

  @Test
  @Tag("extended")
  void concurrent_imports_create_and_update_each_file_once() throws Exception {
    request.setDelete(true);
    ExecutorService pool = Executors.newFixedThreadPool(3);
    try {
      for (String counted : List.of(ImportJob.ADDED, ImportJob.UPDATED)) {
        Callable<TreeStatus> job = () -> runPages(numbered(2, counted.length()));
        long changed = 0;
        for (Future<TreeStatus> each : pool.invokeAll(List.of(job, job, job))) {
          assertThat(counts(each.get()).keySet()).isSubsetOf(counted, ImportJob.UNCHANGED);
          changed += each.get().getCountsOrDefault(counted, 0);
        }
        assertThat(changed).isEqualTo(2000);
      }
    } finally {
      pool.shutdownNow();
    }
  }

  /** Larger than what a batch clones, and than one request for chunks returns. */
  private static final long LARGE = 5L << 30;

  private TreeServices services() {
    return mount.vfs.trees();
  }

  /** Imports into the directory "set", and changes the files whose names start with "edited". */
  @CanIgnoreReturnValue
  private InodeId importAndEdit() throws IOException {
    destination =
        mount.vfs.entries().make(OWNER, ROOT, name("set"), FileType.DIRECTORY, 0755, 0).id();
    run(
        "changed",
        "edited-cut=9",
        "edited-hole=9",
        "edited-large=" + LARGE,
        "edited-longer=9",
        "edited-written=9",
        "gone",
        "large=" + LARGE,
        "same");
    mount.vfs.attributes().set(change("set/edited-cut").setLength(5));
    mount.vfs.attributes().set(change("set/edited-hole").setLength(5));
    mount.vfs.attributes().set(change("set/edited-hole").setLength(9));
    mount.vfs.attributes().set(change("set/edited-longer").setLength(10));
    for (String file : List.of("set/edited-large", "set/edited-written")) {
      long handle = mount.vfs.handles().open(find(file).id(), OpenMode.WRITE).handle();
      mount.vfs.writes().writeFully(handle, find(file).length() - 1, ByteBuffer.allocate(1));
      mount.vfs.writes().flush(handle);
      mount.vfs.handles().release(handle);
    }
    return destination;
  }

  private InodeId snapshot(String directory) throws IOException {
    SnapshotTree create =
        SnapshotTree.newBuilder().setSource(name(directory)).setName(name("v1")).build();
    new TreeJobContext(caller, ROOT, threads).run(new SnapshotCreateJob(services(), create));
    return find(directory + ".snapshots/v1").id();
  }

  @CanIgnoreReturnValue
  private List<InodeId> removeAll() throws IOException {
    List<InodeId> removed = new ArrayList<>();
    for (DirectoryEntry entry :
        mount.namespace.batches().list(destination, ByteString.EMPTY, 1024).getEntriesList()) {
      mount.vfs.entries().unlink(destination, entry.getName());
      removed.add(new InodeId(entry.getDentry().getChild()));
    }
    return removed;
  }

  private void removeAllAndRollBack(InodeId snapshot) throws IOException {
    removeAll();
    RollBackTree back =
        RollBackTree.newBuilder().setSource(name("set")).setSaveAs(name("saved")).build();
    new TreeJobContext(caller, ROOT, threads).run(new RollbackJob(services(), snapshot, back));
  }

  private void assertThatOnlyUneditedFilesFollowTheSource() throws IOException {
    List<String> edited =
        List.of("edited-cut", "edited-hole", "edited-large", "edited-longer", "edited-written");
    List<String> listed = new ArrayList<>(List.of("changed=2", "large=" + (LARGE + 1), "same"));
    request.setDelete(true);
    TreeStatus refresh =
        runPages(List.of(Stream.concat(listed.stream(), edited.stream()).toList()));

    assertThat(counts(refresh))
        .isEqualTo(Map.of("updated", 2L, "unchanged", 1L, "removed", 1L, "kept", 5L));
    assertThat(reported(refresh, TreeProblem.Kind.KEPT))
        .containsExactlyInAnyOrderElementsOf(edited);
    assertThat(counts(runPages(List.of(listed)))).doesNotContainKey("removed");
  }

  @Test
  @Tag("extended")
  void files_that_a_rollback_restores_follow_their_source_unless_they_were_edited()
      throws IOException {
    importAndEdit();
    removeAllAndRollBack(snapshot("set"));

    assertThatOnlyUneditedFilesFollowTheSource();
  }

  @Test
  void a_restored_file_keeps_a_record_that_its_extents_do_not_show() throws IOException {
    destination =
        mount.vfs.entries().make(OWNER, ROOT, name("set"), FileType.DIRECTORY, 0755, 0).id();
    run("empty=0", "touched=9", "touched-large=" + LARGE);
    for (String file : List.of("set/touched", "set/touched-large")) {
      long length = find(file).length();
      mount.vfs.attributes().set(change(file).setLength(length + 1));
      mount.vfs.attributes().set(change(file).setLength(length));
    }
    removeAllAndRollBack(snapshot("set"));

    assertThat(counts(run("empty", "touched", "touched-large")))
        .isEqualTo(Map.of("updated", 1L, "kept", 2L));
  }

  @Test
  @Tag("extended")
  void a_restored_tree_follows_its_source_even_if_the_snapshot_has_no_records() throws IOException {
    // A clone has no import records, so its snapshot is like one of release 0.4.
    CloneTree clone = CloneTree.newBuilder().setName(name("clone")).build();
    TreeJobContext cloning = new TreeJobContext(caller, ROOT, threads);
    cloning.run(new CloneJob(services(), importAndEdit(), clone));
    new TreeJobContext(caller, ROOT, threads)
        .run(new SnapshotRestoreJob(services(), snapshot("clone"), name("restored")));

    destination = find("restored").id();
    assertThatOnlyUneditedFilesFollowTheSource();
    destination = find("clone").id();
    assertThat(counts(run("changed=2"))).isEqualTo(Map.of("kept", 1L));
    assertThat(cloning.status().getCountsMap()).containsEntry("imported_files", 9L);
  }

  @Test
  @Tag("extended")
  void delete_does_not_walk_the_snapshots_in_the_destination() throws IOException {
    String[] objects = IntStream.range(0, 20).mapToObj(i -> "d/" + i + "/f").toArray(String[]::new);
    run(objects);
    request.setDelete(true);
    double withoutSnapshot = listingsOf(objects);
    snapshot("d");

    // One more for d.snapshots, and one for the top of the snapshot.
    assertThat(listingsOf(objects)).isEqualTo(withoutSnapshot + 2);
  }

  private double listingsOf(String... objects) throws IOException {
    double before = mount.requests("LIST_DIRECTORY");
    run(objects);
    return mount.requests("LIST_DIRECTORY") - before;
  }

  @Test
  void files_from_the_trash_follow_their_source_unless_they_were_edited() throws IOException {
    mount.close();
    cluster.setTrash(3600);
    mount();
    cluster.setTrash(0);
    importAndEdit();
    new TrashClient(mount.meta).restore(destination, removeAll());

    assertThatOnlyUneditedFilesFollowTheSource();
  }
}
