package io.curvefs.e2e.cluster;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.fixture.Warmup;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryS3Server;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(300)
@Tag("extended")
class ReadOnlyKeysTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);

  @Test
  @Covers("cluster check-upgrade")
  void a_read_only_token_works_with_keys_that_cannot_write(@TempDir Path directory)
      throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        Cluster cluster = new Cluster(1)) {
      s3.bucket("data");
      cluster
          .fs(
              "create",
              "train",
              "--bucket=data",
              "--endpoint=" + s3.endpoint(),
              "--access-key=writer",
              "--secret-key=one",
              "--backup-interval=off",
              Cluster.NO_SMALL_WRITES)
          .ok();
      Mount writing = cluster.mount("train", "cache_size=0");
      Shell.bash(writing.root(), "echo content > file");
      writing.unmount();

      s3.denyWrites("reader");
      cluster
          .fs("set", "train", "--read-only-access-key=reader", "--read-only-secret-key=two")
          .ok();
      Shell.Result created = cluster.members("token", "create", "--fs=train", "--read-only").ok();
      s3.clearRequests(); // the test uploads
      Path token = Files.writeString(directory.resolve("token"), created.out());

      Mount reading = cluster.mount("train", "ro", "token_file=" + token);
      Warmup.run("add", reading.path("file")).ok();
      assertThat(Shell.bash(reading.root(), "cat file")).isEqualTo("content\n");
      reading.unmount();
      curvefs("fsck", "train", "--meta", cluster.addresses(), "--token-file", token).ok();
      curvefs("gc", "train", "--meta", cluster.addresses(), "--token-file", token).ok();

      assertThat(s3.requests()).extracting(LoggedS3Request::accessKey).containsOnly("reader");
      assertThat(s3.writeRequests()).isEmpty();

      cluster.createFileSystem(Storage.BUCKET, "keyless", "--read-only-access-key=");
      cluster.members("token", "create", "--fs=keyless", "--read-only").ok();
      assertThat(cluster.members("check-upgrade").ok().out()).startsWith("nothing will be refused");
    }
  }

  @Test
  @Tag("long")
  void a_read_only_mount_requests_no_discards() {
    try (Cluster cluster = new Cluster(1)) {
      cluster.createFileSystem(Storage.VOLUME, "blocks");
      Mount reading = cluster.mount("blocks", "ro");
      Mount writing = cluster.mount("blocks");
      Predicate<String> discards = name -> name.contains("operation=GET_DISCARDS");

      // the reader started first, so its first poll would have been earlier
      Await.until("a poll for discards", TIMEOUT, () -> writing.counted(discards) > 0);

      assertThat(reading.counted(discards)).isZero();
    }
  }
}
