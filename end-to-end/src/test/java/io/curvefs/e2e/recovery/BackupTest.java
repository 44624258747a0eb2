package io.curvefs.e2e.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The metadata, saved while a mount works, and put back. */
@Timeout(300)
@Tag("volumes")
@Tag("extended")
class BackupTest {
  private static final Duration SOON = Duration.ofSeconds(60);

  private static final String FILL =
      """
      mkdir -p tree/deep/deeper "tree/with space" load
      for i in $(seq 9); do head -c $((i * 9973)) /dev/urandom > tree/deep/$i; done
      head -c 5M /dev/urandom > tree/large
      ln tree/large tree/deep/second; ln -s ../large tree/deep/link; mkfifo tree/pipe
      setfattr -n user.note -v kept tree/large; chmod 4751 tree/deep/1; : > tree/$'latin1-\\xe9'
      """;

  private static final String LIST =
      """
      find tree -printf '%y %m %U:%G %s %n %T@ %p %l\\n' | LC_ALL=C sort
      find tree -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum
      getfattr -d tree/large
      """;

  @Test
  void what_a_mount_had_at_the_time_of_the_backup_is_there_after_the_restore() throws Exception {
    try (Cluster cluster = new Cluster(1)) {
      cluster.createFileSystem("train", "--trash", "1d"); // what is removed later keeps its bytes
      Mount mount = cluster.mount("train");
      Shell.bash(mount.root(), FILL);
      String before = Shell.bash(mount.root(), LIST);

      Path enough = cluster.directory().resolve("enough");
      CompletableFuture<String> load =
          CompletableFuture.supplyAsync(
              () ->
                  Shell.bash(
                      mount.root(),
                      "n=0; until [ -e " + enough + " ]; do echo $((++n)) > load/$n; done"));
      Await.until("some work", SOON, () -> Files.exists(mount.path("load/9")) || load.isDone());
      Path backup = cluster.directory().resolve("night.backup");
      assertThat(
              InProcessCommand.curvefs("backup", backup, "--meta", cluster.addresses(), "--json")
                  .ok()
                  .out())
          .contains("\"cluster\"", "\"held_seconds\"");
      assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(backup)))
          .isEqualTo("rw-------");
      Files.createFile(enough);
      load.join();
      Shell.bash(mount.root(), "rm -r tree/deep/[1-5]; mv tree/large moved; echo new > tree/new");
      mount.unmount();

      cluster.metaserver(1).stop();
      Path data = cluster.dataDirectory(1);
      assertThat(InProcessCommand.curvefs("restore", backup, "--data-dir", data).oneLineError())
          .contains(data + " is not empty");
      Files.move(data, cluster.directory().resolve("old"));
      assertThat(InProcessCommand.curvefs("restore", backup, "--data-dir", data).ok().out())
          .contains("Next:", "--data-dir " + data);
      cluster.startMetaserver(1);
      mount.mount();

      assertThat(Shell.bash(mount.root(), LIST)).isEqualTo(before);
      Shell.bash(
          mount.root(),
          """
          cd load; count=$(ls | wc -l); [ $count -ge 9 ]
          for i in $(seq $((count - 1))); do [ "$(< $i)" = $i ]; done # the last one may be empty
          cd ..; echo after > tree/after; [ "$(< tree/after)" = after ]
          """);
      mount.unmount();
    }
  }
}
