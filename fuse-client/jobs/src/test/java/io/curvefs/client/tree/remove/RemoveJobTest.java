package io.curvefs.client.tree.remove;

import static io.curvefs.id.InodeId.ROOT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.namespace.NamespaceMutator;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.testing.Crowd;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Quota;
import io.curvefs.proto.RemoveEntries;
import io.curvefs.proto.RemoveTree;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.ObjIntConsumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(180)
@Tag("extended")
class RemoveJobTest {
  private static final CallerIdentity CALLER = new CallerIdentity(0, 0);

  private static LocalCluster cluster;
  private static int number;

  private String fileSystem;
  private LocalMount mount;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 3, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  private void mount(int trashSeconds) throws IOException {
    fileSystem = "fs" + ++number;
    cluster.setTrash(trashSeconds);
    cluster.createFileSystem(fileSystem);
    mount = new LocalMount(cluster, fileSystem);
  }

  @AfterEach
  void unmount() throws IOException {
    mount.close();
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private InodeId directory(InodeId parent, String name, int files) throws IOException {
    InodeId directory =
        mount.vfs.entries().make(CALLER, parent, name(name), FileType.DIRECTORY, 0755, 0).id();
    for (int from = 0; from < files; from += 1000) {
      CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(directory.value());
      for (int i = from; i < Math.min(files, from + 1000); i++) {
        batch
            .addEntriesBuilder()
            .setName(name("f" + i))
            .setInode(Inode.newBuilder().setType(FileType.REGULAR).setMode(0644).setLength(10));
      }
      mount.namespace.batches().create(batch.build());
    }
    return directory;
  }

  /** Removes /tree, and calls back with the job and the number of each batch. */
  private TreeStatus remove(int threads, ObjIntConsumer<TreeJobContext> afterBatch)
      throws IOException {
    TreeJobContext job = new TreeJobContext(JobCaller.ROOT, ROOT, threads);
    AtomicInteger batches = new AtomicInteger();
    job.run(
        new RemoveJob(
            mount.namespace,
            RemoveTree.newBuilder().setName(name("tree")).build(),
            (directory, removed) -> afterBatch.accept(job, batches.incrementAndGet())));
    return job.status();
  }

  private TreeStatus remove() throws IOException {
    return remove(4, (job, batch) -> {});
  }

  /** Waits for the participants of the last transactions. */
  private void awaitInodes(long inodes) throws Exception {
    while (mount.namespace.usage(ROOT).inodes() != inodes) {
      Thread.sleep(10);
    }
  }

  private static double entries() {
    return cluster.counted("curvefs.raft.entries", "kind", "MUTATION");
  }

  /** Asks the leaders of these directories with empty batches, which add no load. */
  private void awaitNoForegroundLoad(Collection<InodeId> directories) throws Exception {
    Map<RaftGroupId, InodeId> byGroup = new HashMap<>();
    for (InodeId directory : directories) {
      byGroup.put(mount.meta.groupOf(directory), directory);
    }
    try (MetaClient other = cluster.connect(fileSystem)) {
      for (InodeId directory : byGroup.values()) {
        MutateRequest.Builder empty =
            MutateRequest.newBuilder()
                .setRemoveEntries(RemoveEntries.newBuilder().setParent(directory.value()));
        while (other.mutations().change(directory, empty).reply().getForegroundLoad()) {
          Thread.sleep(50);
        }
      }
    }
  }

  @Test
  void an_idle_cluster_removes_512_files_or_64_directories_per_request_and_entry()
      throws Exception {
    mount(0);
    InodeId tree = directory(ROOT, "tree", 0);
    Queue<InodeId> directories =
        new ConcurrentLinkedQueue<>(List.of(ROOT, tree, directory(tree, "flat", 4096)));
    Crowd.make(127, i -> directories.add(directory(tree, "d" + i, 0)));
    awaitInodes(2 + 128 + 4096);
    awaitNoForegroundLoad(directories);
    double entries = entries();

    TreeStatus status = remove(1, (job, batch) -> {});

    assertThat(status.getCountsMap())
        .isEqualTo(Map.of("files", 4096L, "directories", 129L, "bytes", 40960L));
    assertThat(mount.requests("REMOVE_ENTRIES")).isEqualTo(8 + 2 + 1);
    assertThat(mount.requests("LIST_DIRECTORY")).isEqualTo(4 + 127 + 1);
    assertThat(entries() - entries).as("a transaction may be retried").isBetween(11.0, 14.0);
    awaitInodes(1);
    assertThatThrownBy(() -> mount.vfs.paths().child(ROOT, name("tree")))
        .isInstanceOf(ErrorCodeException.class);
  }

  @Test
  void batches_are_small_while_another_client_creates_files() throws Exception {
    mount(0);
    directory(ROOT, "tree", 1024);
    try (LocalMount other = new LocalMount(cluster, fileSystem)) {
      remove(
          1,
          (job, batch) ->
              unchecked(
                  () ->
                      other
                          .vfs
                          .entries()
                          .make(CALLER, ROOT, name("n" + batch), FileType.REGULAR, 0644, 0)));
    }
    assertThat(mount.requests("REMOVE_ENTRIES"))
        .as("512, then 16 each")
        .isBetween(3.0, 2 + 512 / 16.0);
  }

  @Test
  void links_from_other_groups_and_quotas_are_updated() throws Exception {
    mount(0);
    InodeId tree = directory(ROOT, "tree", 0);
    new QuotaClient(mount.meta).set(ROOT, Quota.newBuilder().setInodesMax(1000).build());
    List<InodeId> kept = new ArrayList<>();
    for (int i = 0; i < 8; i++) {
      InodeId file = mount.vfs.paths().child(directory(ROOT, "out" + i, 1), name("f0"));
      mount.namespace.mutator().link(file, tree, name("a" + i));
      mount.namespace.mutator().link(file, tree, name("b" + i));
      InodeId inner = directory(tree, "in" + i, 2);
      mount.namespace.mutator().rename(inner, name("f0"), tree, name("moved" + i));
      kept.add(file);
    }

    assertThat(remove().getCountsMap()).containsEntry("files", 32L);

    for (InodeId file : kept) {
      assertThat(mount.vfs.attributes().get(file).nlink()).isOne();
    }
    awaitInodes(1 + 16);
    while (mount.vfs.usage(ROOT).bytes() != 80) {
      Thread.sleep(10);
    }
  }

  @Test
  void a_file_opened_from_the_cache_outlives_its_name() throws Exception {
    mount(0);
    InodeId file = mount.vfs.paths().child(directory(ROOT, "tree", 2), name("f0"));
    mount.vfs.handles().release(mount.vfs.handles().open(file, OpenMode.READ).handle());
    long handle = mount.vfs.handles().open(file, OpenMode.READ).handle();

    remove();

    assertThat(mount.namespace.freshAttributes(file).nlink()).isZero();
    mount.vfs.handles().release(handle);
    awaitInodes(1);
  }

  @Test
  void the_trash_gets_every_entry_under_its_name() throws Exception {
    mount(3600);
    InodeId inner = directory(directory(ROOT, "tree", 0), "inner", 40);

    remove();

    assertThat(new TrashClient(mount.meta).named(inner, name("f39"))).hasSize(1);
    while (new TrashClient(mount.meta).named(ROOT, name("tree")).isEmpty()) {
      Thread.sleep(10);
    }
  }

  @Test
  void concurrent_changes_are_neither_lost_nor_followed_out_of_the_tree() throws Exception {
    mount(0);
    InodeId tree = directory(ROOT, "tree", 0);
    InodeId first = directory(tree, "a", 600);
    InodeId moved = directory(tree, "b", 1);
    directory(tree, "c", 1);
    NamespaceMutator names = mount.namespace.mutator();

    TreeStatus status =
        remove(
            1,
            (job, batch) -> {
              if (batch == 1) {
                unchecked(
                    () -> {
                      names.rename(tree, name("b"), ROOT, name("rescued"));
                      names.unlink(first, name("f98"));
                      names.unlink(first, name("f99"));
                      return mount
                          .vfs
                          .entries()
                          .make(CALLER, first, name("f99"), FileType.REGULAR, 0644, 0);
                    });
              }
            });

    assertThat(status.getSkippedList())
        .extracting(problem -> problem.getPath().toStringUtf8() + " " + problem.getErrno())
        .containsExactly("tree/a " + ErrorCode.ENOTEMPTY.code());
    assertThat(mount.namespace.fetchChild(moved, name("f0"))).isNotNull();
    assertThat(mount.namespace.fetchChild(first, name("f99"))).isNotNull();
    awaitInodes(6);
  }

  @Test
  void a_cancelled_removal_is_finished_by_the_next_although_each_server_stops_in_turn()
      throws Exception {
    mount(0);
    InodeId tree = directory(ROOT, "tree", 0);
    for (int i = 0; i < 12; i++) {
      directory(directory(tree, "d" + i, 0), "inner", 30);
    }
    TreeJobContext[] cancelled = {null};
    assertThatThrownBy(
            () ->
                remove(
                    1,
                    (job, batch) -> {
                      cancelled[0] = job;
                      job.cancel();
                    }))
        .isInstanceOf(TreeJobException.class);
    assertThat(cancelled[0].status().getCountsMap()).containsEntry("files", 30L);

    Object restarting = new Object();
    List<ServerId> servers = cluster.running();
    TreeStatus status =
        remove(
            4,
            (job, batch) -> {
              if (batch % 5 == 0 && batch <= 15) {
                synchronized (restarting) {
                  unchecked(
                      () -> {
                        ServerId server = servers.get(batch / 5 - 1);
                        cluster.stop(server);
                        cluster.start(server);
                        return server;
                      });
                }
              }
            });

    assertThat(status.getCountsMap())
        .isEqualTo(Map.of("files", 330L, "directories", 25L, "bytes", 3300L));
    awaitInodes(1);
  }

  private static void unchecked(Callable<?> work) {
    try {
      work.call();
    } catch (Exception e) {
      throw new AssertionError(e);
    }
  }
}
