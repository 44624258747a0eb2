package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What the kernel has cached or opened for one worker, when the next one serves. */
@Timeout(300)
class RestartedKernelCacheTest {
  private static final Duration SOON = Duration.ofSeconds(60);

  private static Mount writer;

  @BeforeAll
  static void mount() {
    writer = SharedCluster.get().mount(SharedCluster.newFileSystem());
  }

  @AfterAll
  static void unmount() {
    writer.unmount();
  }

  private static void crash(Mount mount) {
    mount.killWorker();
    mount.awaitServing();
  }

  @Test
  void a_mount_with_no_open_drops_pages_that_an_earlier_worker_served() throws IOException {
    Files.writeString(writer.path("label"), "old");
    Mount reader = SharedCluster.get().mount(writer.fileSystem(), "ro,no_open");
    assertThat(reader.path("label")).hasContent("old");
    crash(reader);

    Files.writeString(writer.path("label"), "new"); // the same length
    FileTime time = Files.getLastModifiedTime(writer.path("label"));
    Await.until(
        "the new time", SOON, () -> Files.getLastModifiedTime(reader.path("label")).equals(time));
    assertThat(reader.path("label")).hasContent("new");
    reader.unmount();
  }

  @OnBuckets("passthrough reads from the disk cache")
  @Test
  void a_file_that_is_open_with_passthrough_can_be_opened_again() throws IOException {
    Files.writeString(writer.path("shard"), "a shard");
    Mount reader = SharedCluster.get().mount(writer.fileSystem(), "ro,passthrough");
    InProcessCommand.curvefs("warmup", "add", reader.path("shard")).ok();
    try (InputStream first = Files.newInputStream(reader.path("shard"))) {
      assertThat(reader.counted("curvefs.fuse.opens.local")).isOne();
      crash(reader);
      assertThat(reader.path("shard")).hasContent("a shard");
      assertThat(reader.counted("curvefs.fuse.opens.local")).isOne();
      assertThat(first).hasContent("a shard");
    }
    reader.unmount();
  }

  @Test
  void an_open_that_waits_for_the_next_worker_does_not_reach_a_file_by_its_former_name()
      throws IOException {
    Files.writeString(writer.path("current"), "old");
    Mount reader = SharedCluster.get().mount(writer.fileSystem(), "entry_timeout=600");
    assertThat(reader.path("current")).hasContent("old");
    Files.move(writer.path("current"), writer.path("previous"));
    Files.writeString(writer.path("current"), "new");
    try (Python program = new Python("")) {
      reader.killWorker();
      assertThat(program.ask("open('%s').read()".formatted(reader.path("current"))))
          .contains("new");
    }
    reader.unmount();
  }
}
