package io.curvefs.e2e.smoke;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * One tree goes through each kind of backup, and comes back the same. The tests build on each
 * other, so run the whole class.
 */
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class RecoverySmokeTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final List<String> KEYS =
      LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);

  private static final String FILL =
      """
      mkdir -p tree/below; cd tree
      head -c 200001 /dev/urandom > large; ln large below/link; ln -s large symlink
      echo small > below/small; chmod 640 below/small; setfattr -n user.note -v kept large
      head -c 200002 /dev/urandom > ../trashed; rm ../trashed
      """;

  private static final String DESCRIBE =
      """
      find tree -printf '%p %y %m %n %s %T@ %l\\n' | sort
      find tree -type f -exec md5sum {} + | sort
      getfattr -d tree/large
      """;

  private static Cluster cluster;
  private static Mount mount;
  private static String tree;

  @BeforeAll
  static void start() {
    cluster = new Cluster(1, List.of("--groups", "1"));
    cluster.createFileSystem(Storage.BUCKET, "train", "--trash", "1d");
    mount = cluster.mount("train", "cache_size=0");
    Shell.bash(mount.root(), FILL);
    tree = Shell.bash(mount.root(), DESCRIBE);
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  @Test
  @Order(1)
  @Covers({"backup", "restore"})
  void a_running_mount_returns_to_a_manual_backup() throws IOException {
    Path backup = cluster.directory().resolve("backup");
    cluster.run(line("backup", backup)).ok();
    Shell.bash(mount.root(), "rm tree/large; mv tree/below tree/later");
    loseMetadata();

    curvefs("restore", backup, "--data-dir", cluster.dataDirectory(1)).ok();
    cluster.startMetaserver(1);

    assertTreeIsUnchanged();
  }

  @Test
  @Order(2)
  @Covers({"dump", "load"})
  void a_dump_is_loaded_under_another_name() {
    Path dump = cluster.directory().resolve("dump.jsonl.gz");
    mount.unmount();

    cluster.run(line("dump", "train", dump, "--release")).ok();
    cluster.fs("delete", "train", "--yes").ok();
    Await.until("the deletion", TIMEOUT, () -> !cluster.fs("list").ok().out().contains("train"));
    cluster.run(line("load", "loaded", dump, KEYS)).ok();

    mount = cluster.mount("loaded", "cache_size=0");
    assertTreeIsUnchanged();
  }

  /** A dump omits the trash, so the load has leaked the object of the trashed file. */
  @Test
  @Order(3)
  @Covers("gc")
  void gc_deletes_only_the_leaked_object() {
    Await.until(
        "the object to be old enough", TIMEOUT, () -> gc().get("leaked_objects").asInt() > 0);
    assertThat(objectsOfLength(200_002)).hasSize(1);

    assertThat(gc("--delete", "--force").get("deleted_objects").asInt()).isOne();

    cluster.fs("release-held", "loaded").ok(); // the backup after the load holds it
    Await.until("its deletion", TIMEOUT, () -> objectsOfLength(200_002).isEmpty());
    assertTreeIsUnchanged();
  }

  @Test
  @Order(4)
  @Covers({"fsck", "s3"})
  void fsck_names_the_file_of_a_missing_object_until_the_store_has_it_again() throws IOException {
    Path object = objectsOfLength(200_001).get(0);
    Path aside = Files.move(object, cluster.directory().resolve("aside"));

    Shell.Result damaged = cluster.fsck("loaded");

    assertThat(damaged.exit()).isOne();
    assertThat(damaged.out()).contains("missing").containsAnyOf("/tree/large", "/tree/below/link");
    cluster.s3().kill();
    Files.move(aside, object);
    cluster.startS3();
    assertThat(cluster.fsck("loaded", "--read").ok().out()).contains("is consistent");
  }

  @Test
  @Order(5)
  @Covers({"fs backup", "recover"})
  void an_empty_cluster_recovers_the_file_system_from_its_bucket() throws IOException {
    Shell.bash(mount.root(), "echo new > tree/after-the-load");
    tree = Shell.bash(mount.root(), DESCRIBE);
    cluster.fs("backup", "loaded").ok();
    mount.unmount();
    loseMetadata();
    cluster.startMetaserver(1);
    assertThat(cluster.fs("list").ok().out()).doesNotContain("loaded");

    // Without --force, the command waits until the old cluster's last heartbeat is 90 s old.
    List<String> bucket = line("s3://" + Cluster.BUCKET, "--endpoint", cluster.endpoint(), KEYS);
    cluster.run(line("recover", bucket, "loaded", "--force")).ok();

    mount.mount();
    assertTreeIsUnchanged();
  }

  private static void loseMetadata() throws IOException {
    cluster.metaserver(1).kill();
    DirectoryTrees.remove(cluster.dataDirectory(1));
  }

  private static void assertTreeIsUnchanged() {
    mount.dropCaches();
    assertThat(Shell.bash(mount.root(), DESCRIBE)).isEqualTo(tree);
  }

  private static List<Path> objectsOfLength(int bytes) {
    return cluster.objects().stream().filter(key -> key.toString().endsWith("_" + bytes)).toList();
  }

  private static JsonNode gc(String... options) {
    List<String> command = line("gc", "loaded", "--age", "1s", "--json", List.of(options));
    return JsonMapper.shared().readTree(cluster.run(command).ok().out());
  }
}
