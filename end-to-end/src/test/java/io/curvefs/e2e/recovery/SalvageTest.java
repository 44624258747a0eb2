package io.curvefs.e2e.recovery;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.metaserver.store.RowKeys;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.rocksdb.RocksDBException;

/**
 * Bits flip in the only copy of a group, which has a file system in a bucket and one on a volume.
 */
@Tag("extended")
@Timeout(600)
class SalvageTest {
  private static final int FILES = 400;
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  /** Long random names and attributes spread the rows over many blocks. */
  private static final String FILL =
      """
      python3 -c '
      import os
      for number in range(%d):
          os.makedirs(f"data/{number // 50}", exist_ok=True)
          name = f"data/{number // 50}/{os.urandom(60).hex()}"
          with open(name, "w") as file: file.write(name)
      '
      """
          .formatted(FILES);

  @Test
  void
      all_files_outside_the_damaged_blocks_survive_and_no_space_is_freed_until_the_loss_is_accepted()
          throws IOException, RocksDBException {
    try (Cluster cluster = new Cluster(1, List.of("--groups", "1"))) {
      cluster.createFileSystem(Storage.BUCKET, "train", "--trash", "1d");
      cluster.createFileSystem(Storage.VOLUME, "fast");
      Mount train = cluster.mount("train", "cache_size=0");
      Mount fast = cluster.mount("fast", "cache_size=0");
      Shell.bash(train.root(), FILL);
      Shell.bash(fast.root(), FILL);
      // Only this file system has a trash. On the other one, the file would be deleted in the
      // background, and the server exits if that deletion reads a damaged row.
      Shell.bash(train.root(), "head -c 200001 /dev/urandom > trashed; rm trashed");
      cluster.run(line("quota", "set", "train", "/data", "--bytes", "1G")).ok();
      curvefs("snapshot", "create", train.path("data/0"), "first").ok();
      cluster.awaitUploads("train");
      Map<Mount, List<String>> names = Map.of(train, names(train), fast, names(fast));
      Mount.unmountAll(train, fast);

      // This rebuild has nothing to salvage. It gives the group a snapshot, and cuts its log.
      assertThat(rebuild(cluster)).doesNotContain("salvaged");

      cluster.metaserver(1).stop();
      Set<String> damaged = damage(cluster.dataDirectory(1).resolve("groups/1"));
      cluster.startMetaserver(1);

      assertThat(cluster.run(line("cluster", "check")).out())
          .contains("is damaged", "curvefs cluster rebuild");
      assertThat(cluster.metaserver(1).isAlive()).isTrue();
      assertThat(cluster.run(line("cluster")).exit()).isOne();

      List<Path> objects = cluster.objects();
      assertThat(rebuild(cluster)).contains("only their readable rows are salvaged");
      String list = Shell.bash(cluster.dataDirectory(1), "cat lost-files-*");
      Mount.mountAll(train, fast);
      Shell.bash(fast.root(), "head -c 8M /dev/urandom > new");
      fast.dropCaches();
      List<String> lost = new ArrayList<>();
      for (Mount mount : List.of(train, fast)) {
        String everywhere = Shell.bash(mount.root(), "find . -type f");
        for (String name : names.get(mount)) {
          if (Files.exists(mount.path(name))) {
            assertThat(mount.path(name)).hasContent(name);
            continue;
          }
          // A directory that has lost its name is in lost+found, with its files.
          String file = Path.of(name).getFileName().toString();
          if (!everywhere.contains(file)) {
            lost.add(file);
          }
          Path gone = Path.of("/", name);
          while (!Files.exists(Path.of(mount.root() + gone.getParent().toString()))) {
            gone = gone.getParent();
          }
          assertThat(list)
              .containsAnyOf(
                  mount.fileSystem() + ":" + gone + "\t",
                  mount.fileSystem() + ":" + gone.getParent() + "\t");
        }
        assertThat(cluster.fsck(mount.fileSystem()).ok().out()).contains("is consistent");
      }
      assertThat(lost).isNotEmpty().isSubsetOf(damaged);
      cluster.run(line("quota", "check", "train")).ok();

      assertThat(cluster.run(line("gc", "train", "--delete", "--age", "1s", "--force")).err())
          .contains("fs release-held train");
      assertThat(cluster.run(line("status")).out()).contains("'train' frees no space");
      assertThat(cluster.objects())
          .containsAll(objects.stream().filter(key -> key.toString().contains("/data/")).toList());
      cluster.fs("release-held", "train").ok();
      assertThat(cluster.run(line("status")).out()).doesNotContain("'train' frees no space");
      cluster.run(line("gc", "train", "--delete", "--age", "1s", "--force")).ok();
      for (String name : names.get(train)) {
        if (Files.exists(train.path(name))) {
          assertThat(train.path(name)).hasContent(name);
        }
      }
    }
  }

  private static List<String> names(Mount mount) {
    return Shell.bash(mount.root(), "find data -type f").lines().toList();
  }

  private static String rebuild(Cluster cluster) {
    cluster.metaserver(1).stop();
    String report =
        curvefs("cluster", "rebuild", "--data-dir", cluster.dataDirectory(1), "--yes").ok().out();
    cluster.startMetaserver(1);
    Await.until("a healthy cluster", TIMEOUT, () -> cluster.run(line("cluster")).exit() == 0);
    return report;
  }

  /**
   * Damages a block of inodes, one of names and one of chunks, and returns the names that need
   * them. {@code SalvageRepairTest} loses every other range of rows, and {@code RowSalvagerTest}
   * damages the other parts of a table.
   */
  private static Set<String> damage(Path group) throws IOException, RocksDBException {
    // The two share their largest table, unless RocksDB has compacted the rows meanwhile.
    List<StoredTables> copies =
        List.of(
            new StoredTables(group.resolve("snapshot")), new StoredTables(group.resolve("state")));
    Set<String> names = new HashSet<>();
    for (StoredTables tables : copies) {
      tables.damage(RowKeys.inodes(0), 50);
      tables.damage(RowKeys.dentries(0), 75);
      tables.damage(RowKeys.chunks(), 33);
      names.addAll(tables.damagedNames());
    }
    return names;
  }
}
