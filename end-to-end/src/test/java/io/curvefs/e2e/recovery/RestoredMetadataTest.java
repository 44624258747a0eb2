package io.curvefs.e2e.recovery;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static java.nio.file.StandardOpenOption.APPEND;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Random;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * A metaserver's data directory that was copied and put back later, by hand: what was written in
 * between is forgotten, and nothing that remembers it may answer for what is written now.
 */
@Timeout(300)
@Tag("long")
class RestoredMetadataTest {
  private static final String PUT_BACK = "rm -r metaserver-1 && mv copy metaserver-1";
  private static final int FILES = 3;
  private static final int LENGTH = (2 << 20) + 77;

  private static final Random random = new Random(7);
  private static Cluster cluster;
  private static Memcached memcached;

  @BeforeAll
  static void start() {
    memcached = Memcached.start("-m", "64");
    cluster = new Cluster(1);
    cluster.cacheCluster("add", "shared", memcached.address()).ok();
    cluster.createFileSystem(Storage.BUCKET, "back", "--cache-cluster", "shared");
  }

  @AfterAll
  static void stop() {
    cluster.close();
    memcached.close();
  }

  private static byte[] write(Path file) throws IOException {
    byte[] content = new byte[LENGTH];
    random.nextBytes(content);
    Files.write(file, content);
    return content;
  }

  /** What is in the bucket; garbage may go meanwhile. */
  private static Map<Path, Integer> objects() throws IOException {
    Map<Path, Integer> objects = new HashMap<>();
    for (Path object : cluster.objects()) {
      try {
        objects.put(object, Arrays.hashCode(Files.readAllBytes(object)));
      } catch (NoSuchFileException e) {
        // it was some
      }
    }
    return objects;
  }

  private static void withStoppedMetaserver(String script) {
    cluster.metaserver(1).stop();
    Shell.bash(cluster.directory(), script);
    cluster.startMetaserver(1);
  }

  @Test
  void caches_and_buckets_of_the_forgotten_time_never_answer_for_new_files() throws IOException {
    Mount lasting = cluster.mount("back", "memcached_populate=all");
    Mount later = cluster.unmounted("back", "memcached_populate=all");
    write(lasting.path("kept"));
    byte[] longer = write(lasting.path("longer"));
    withStoppedMetaserver("cp -a metaserver-1 copy");

    later.mount();
    for (int i = 0; i < FILES; i++) {
      write(later.path("forgotten-" + i));
      Files.readAllBytes(lasting.path("forgotten-" + i));
    }
    write(later.path("kept"));
    Files.write(later.path("longer"), new byte[99], APPEND);
    Files.readAllBytes(lasting.path("kept"));
    assertThat(Files.readAllBytes(lasting.path("longer"))).hasSize(LENGTH + 99);
    later.unmount();
    Map<Path, Integer> before = objects();

    RandomAccessFile open = new RandomAccessFile(lasting.path("log").toFile(), "rw");
    open.write(new byte[100]);
    open.getFD().sync();
    cluster.metaserver(1).stop();
    Shell.bash(cluster.directory(), PUT_BACK);
    curvefs("cluster", "rebuild", "--data-dir", cluster.dataDirectory(1), "--yes").ok();
    cluster.startMetaserver(1);

    later.mount();
    Map<String, byte[]> written = new LinkedHashMap<>();
    for (int i = 0; i < 2 * FILES; i++) {
      written.put("new-" + i, write(later.path("new-" + i)));
    }
    written.put("kept", write(later.path("kept")));
    written.put("longer", longer);
    Map<Path, Integer> after = objects();
    before.keySet().retainAll(after.keySet());
    assertThat(before).hasSizeGreaterThanOrEqualTo(FILES);
    assertThat(after).as("no object was overwritten").containsAllEntriesOf(before);
    Await.until(
        "the rebuilt tree", Duration.ofSeconds(60), () -> Files.exists(lasting.path("new-0")));
    requireAll(written, later, lasting);

    assertThatThrownBy(
            () -> {
              try (open) {
                open.write(new byte[100]);
                open.getFD().sync();
              }
            })
        .as("its inode is lost")
        .isInstanceOf(IOException.class);
    later.dropCaches();
    requireAll(written, later, lasting);
  }

  @Test
  void without_a_rebuild_a_job_cannot_save_into_the_directories_of_another() throws IOException {
    cluster.createFileSystem(Storage.BUCKET, "runs");
    Mount ann = cluster.mount("runs");
    withStoppedMetaserver("cp -a metaserver-1 copy");
    Shell.bash(ann.root(), "mkdir ann-{1..24}");
    withStoppedMetaserver(PUT_BACK);
    Mount bob = cluster.mount("runs");
    Shell.bash(bob.root(), "mkdir bob-{1..24}");

    for (int task = 1; task <= 24; task++) {
      Path saved = ann.path("ann-" + task + "/ann.pt");
      assertThatThrownBy(() -> Files.createFile(saved)).isInstanceOf(IOException.class);
    }

    assertThat(Shell.bash(bob.root(), "find . -type f")).isEmpty();
    assertThat(ann.log()).contains("returned to an earlier state");
  }

  @Test
  void a_mount_that_has_seen_a_later_state_unmounts_at_once_and_keeps_its_journal()
      throws IOException {
    cluster.createFileSystem(Storage.BUCKET, "staged");
    Mount mount = cluster.mount("staged", "writeback");
    withStoppedMetaserver("cp -a metaserver-1 copy");
    cluster.s3().signal("STOP");
    byte[] saved = write(mount.path("saved"));
    withStoppedMetaserver(PUT_BACK);
    Await.until(
        "the refusal", Duration.ofSeconds(60), () -> mount.log().contains("an earlier state"));
    cluster.s3().signal("CONT");

    Shell.Result umount = mount.tryUnmount();

    assertThat(umount.exit()).isOne();
    assertThat(umount.err())
        .contains("is unmounted, but", "bytes remain in", "an earlier state", "cluster rebuild");
    Matcher left = Pattern.compile("(\\d+) bytes remain").matcher(umount.err());
    assertThat(left.find()).isTrue();
    assertThat(Long.parseLong(left.group(1))).isGreaterThanOrEqualTo(saved.length);
  }

  private static void requireAll(Map<String, byte[]> written, Mount... mounts) throws IOException {
    for (Map.Entry<String, byte[]> file : written.entrySet()) {
      for (Mount mount : mounts) {
        assertThat(Arrays.equals(Files.readAllBytes(mount.path(file.getKey())), file.getValue()))
            .as("%s is as it was written, through %s", file.getKey(), mount.root())
            .isTrue();
      }
    }
  }
}
