package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.id.InodeId.ROOT;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.clone.CloneJob;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.Balancer;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ReplicaCost;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.proto.CloneTree;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.FutureTask;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Small trees stay in one partition, and large ones are spread over the Raft groups. */
@Tag("extended")
@Timeout(180)
class DirectoryPlacementTest {
  private static final int GROUPS = 6;

  private static LocalCluster cluster;
  private static LocalMount mount;
  private static int trees;

  @BeforeAll
  static void start(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, GROUPS);
    cluster.createFileSystem("fs");
    mount = new LocalMount(cluster, "fs");
  }

  @AfterAll
  static void stop() throws IOException {
    mount.close();
    cluster.close();
  }

  @CanIgnoreReturnValue
  private static InodeId mkdir(InodeId parent, String entry) throws IOException {
    return mount.vfs.entries().make(CALLER, parent, name(entry), FileType.DIRECTORY, 0755, 0).id();
  }

  private static InodeId newTree() throws IOException {
    return mkdir(ROOT, "tree" + ++trees);
  }

  private static void fill(InodeId directory, int count) throws IOException {
    CreateBatch.Builder files = CreateBatch.newBuilder().setParent(directory.value());
    for (int i = 0; i < count; i++) {
      files
          .addEntriesBuilder()
          .setName(name(i + ".jpg"))
          .getInodeBuilder()
          .setType(FileType.REGULAR);
    }
    if (count > 0) {
      mount.namespace.batches().create(files.build());
    }
  }

  private static String word(int number) {
    return number + "th";
  }

  /** Creates a tree of directories depth first, and returns its leaves. */
  private static List<InodeId> leaves(InodeId top, int depth, int fanOut, IntFunction<String> names)
      throws IOException {
    if (depth == 0) {
      return List.of(top);
    }
    List<InodeId> leaves = new ArrayList<>();
    for (int i = 0; i < fanOut; i++) {
      leaves.addAll(leaves(mkdir(top, names.apply(i)), depth - 1, fanOut, names));
    }
    return leaves;
  }

  private static Map<RaftGroupId, Integer> countByGroup(List<InodeId> inodes) throws IOException {
    Map<RaftGroupId, Integer> counts = new HashMap<>();
    for (InodeId inode : inodes) {
      counts.merge(mount.meta.groupOf(inode), 1, Integer::sum);
    }
    return counts;
  }

  /** The bounds leave room for chance, and for the preference for emptier groups. */
  private static void assertSpread(List<InodeId> inodes) throws IOException {
    assertThat(countByGroup(inodes).values())
        .hasSizeGreaterThanOrEqualTo(GROUPS - 2)
        .allMatch(count -> count < 0.7 * inodes.size());
  }

  private static double entries(String kind) {
    return cluster.counted("curvefs.raft.entries", "kind", kind);
  }

  @ParameterizedTest
  @ValueSource(strings = {"%dth", "part%d"})
  void mkdir_rename_and_rmdir_in_a_small_tree_are_one_entry_each(String names) throws IOException {
    InodeId top = newTree();
    fill(top, 1);
    double mutations = entries("MUTATION");
    double prepares = entries("PREPARE");

    List<InodeId> children = new ArrayList<>();
    for (int i = 0; i < 4; i++) {
      children.add(mkdir(top, names.formatted(i)));
      fill(children.get(i), 5);
    }
    mkdir(children.get(0), "empty");
    mount.vfs.entries().rename(top, name("0.jpg"), children.get(3), name("file"));
    mount.vfs.entries().rename(top, name(names.formatted(0)), top, name("renamed"));
    mount.vfs.entries().removeDirectory(children.get(0), name("empty"));

    assertThat(children).allMatch(child -> child.partition() == top.partition());
    assertThat(entries("MUTATION") - mutations).isEqualTo(4 * 2 + 4);
    assertThat(entries("PREPARE")).isEqualTo(prepares);
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1, 8, 40})
  void named_classes_are_spread_however_many_files_each_gets_before_the_next(int files)
      throws IOException {
    InodeId top = newTree();
    List<InodeId> classes = new ArrayList<>();
    for (String split : List.of("train", "val", "test")) {
      InodeId parent = mkdir(top, split);
      for (int i = 0; i < 14; i++) {
        InodeId directory = mkdir(parent, word(i));
        fill(directory, files);
        classes.add(directory);
      }
    }
    assertSpread(classes);
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1, 200})
  void a_second_directory_is_spread_if_the_first_is_nearly_empty_or_large(int files)
      throws IOException {
    int together = 0;
    for (int i = 0; i < 10; i++) {
      InodeId top = newTree();
      InodeId images = mkdir(top, "images");
      fill(images, files);
      together += mkdir(top, "labels").partition() == images.partition() ? 1 : 0;
    }
    assertThat(together).isLessThan(8);
  }

  @Test
  void directories_that_are_made_at_the_same_time_are_spread() throws Exception {
    InodeId top = newTree();
    CyclicBarrier start = new CyclicBarrier(32);
    List<FutureTask<InodeId>> ranks = new ArrayList<>();
    for (int i = 0; i < start.getParties(); i++) {
      String entry = word(i);
      ranks.add(
          new FutureTask<>(
              () -> {
                start.await();
                return mkdir(top, entry);
              }));
      new Thread(ranks.get(i)).start();
    }
    List<InodeId> made = new ArrayList<>();
    for (FutureTask<InodeId> rank : ranks) {
      made.add(rank.get());
    }
    assertThat(made).filteredOn(id -> id.partition() == top.partition()).hasSizeLessThan(16);
  }

  @Test
  void ranks_dates_and_hash_prefixes_are_spread_from_the_first() throws IOException {
    List<InodeId> ranks = new ArrayList<>();
    InodeId top = newTree();
    for (int job = 0; job < 5; job++) {
      ranks.addAll(leaves(mkdir(top, word(job)), 1, 8, i -> "rank-" + i));
    }
    assertSpread(ranks);
    assertSpread(leaves(newTree(), 3, 3, i -> "0" + (i + 1)));
    assertSpread(leaves(newTree(), 3, 3, i -> List.of("aa", "bb", "cc").get(i)));
  }

  @Test
  void a_deep_tree_of_words_and_its_clone_are_spread() throws IOException {
    InodeId top = newTree();
    List<InodeId> leaves = leaves(top, 3, 7, DirectoryPlacementTest::word);
    CloneTree request = CloneTree.newBuilder().setName(name("clone")).build();
    new TreeJobContext(JobCaller.ROOT, ROOT, 4).run(new CloneJob(mount.vfs.trees(), top, request));

    List<InodeId> clones = List.of(mount.namespace.fetchChild(ROOT, name("clone")));
    for (int depth = 0; depth < 3; depth++) {
      List<InodeId> children = new ArrayList<>();
      for (InodeId parent : clones) {
        for (int i = 0; i < 7; i++) {
          children.add(mount.namespace.child(parent, name(word(i))));
        }
      }
      clones = children;
    }
    for (List<InodeId> tree : List.of(leaves, clones)) {
      assertThat(countByGroup(tree).values()).allMatch(count -> count < 0.9 * tree.size());
    }
  }

  /** The classes are created first, and each is then assumed to get 10,000 files. */
  @Test
  void the_balancer_evens_out_a_cluster_with_one_dataset_of_many_classes() throws IOException {
    List<InodeId> classes = leaves(newTree(), 1, 400, DirectoryPlacementTest::word);
    Map<RaftGroupId, Integer> counts = countByGroup(classes);
    assertThat(counts).hasSize(GROUPS);
    List<ServerView> servers =
        IntStream.rangeClosed(1, 3)
            .mapToObj(
                id ->
                    new ServerView(
                        new ServerId(id),
                        "h" + id,
                        "",
                        false,
                        Duration.ofDays(1),
                        Duration.ZERO,
                        0,
                        0))
            .toList();
    List<ServerId> members = servers.stream().map(ServerView::id).toList();
    List<GroupView> groups = new ArrayList<>();
    counts.forEach(
        (group, count) ->
            groups.add(
                new GroupView(
                    group,
                    members,
                    members.get(0),
                    Set.of(),
                    new ReplicaCost(100.0 * count, 10_000L * count, 0))));

    Balancer.Forecast forecast =
        Balancer.forecast(
            new ClusterPlacementState(servers, groups, List.of()), BalanceThresholds.DEFAULT);

    assertThat(forecast.before().ratio()).isGreaterThan(2.9);
    assertThat(forecast.after().ratio()).isLessThan(1.45);
  }
}
