package io.curvefs.e2e.recovery;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.localcluster.LocalClusterArguments;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.json.JsonMapper;

/** A file system continues on a copy of its objects in another store. */
@Tag("extended")
@Timeout(300)
class BucketCopyTest {
  private static Cluster home;
  private static Cluster other;

  @BeforeAll
  static void start() {
    home = SharedCluster.get();
    other = new Cluster(1, List.of("--groups", "1"));
  }

  @AfterAll
  static void stop() {
    other.close();
  }

  @Test
  void a_file_system_moves_to_the_copy() {
    Mount mount = writeAndCopyObjects();
    mount.unmount();
    List<Path> original = home.objects(mount.fileSystem());

    home.fs("set", mount.fileSystem(), "--endpoint", other.endpoint()).ok();

    mount.mount();
    assertThat(Shell.bash(mount.root(), "echo second >> file; cat file"))
        .isEqualTo("first\nsecond\n");
    assertThat(home.objects(mount.fileSystem())).isEqualTo(original);
    mount.unmount();
    home.fs("delete", mount.fileSystem(), "--keep-objects", "--yes").ok();
  }

  @Test
  void a_dump_that_is_loaded_into_the_copy_is_independent_of_the_original() {
    Mount original = writeAndCopyObjects();
    Path dump = other.directory().resolve("dump");
    home.run(line("dump", original.fileSystem(), dump)).ok();
    List<String> keys = LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);

    other.run(line("load", "copy", dump, "--copy", "--endpoint", other.endpoint(), keys)).ok();

    assertThat(Shell.bash(other.mount("copy").root(), "echo second >> file; cat file"))
        .isEqualTo("first\nsecond\n");
    original.dropCaches();
    assertThat(original.path("file")).hasContent("first\n");
    original.unmount();
  }

  private static Mount writeAndCopyObjects() {
    String name = SharedCluster.newFileSystem(Storage.BUCKET, Cluster.NO_SMALL_WRITES);
    Mount mount = home.mount(name, "cache_size=0");
    Shell.bash(mount.root(), "echo first > file");
    String info = home.fs("info", name, "--json").ok().out();
    String uuid = JsonMapper.shared().readTree(info).get("uuid").asString();
    Shell.run("cp", "-a", bucket(home).resolve(uuid), bucket(other)).ok();
    return mount;
  }

  private static Path bucket(Cluster cluster) {
    return cluster.directory().resolve("s3").resolve(Cluster.BUCKET);
  }
}
