package io.curvefs.e2e.cluster;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Warmup;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryS3Server;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Has its own cluster, because read-only keys raise the format version permanently. */
@Timeout(300)
class ReadOnlyKeysTest {
  @Test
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
              "--secret-key=one")
          .ok();
      Mount writing = cluster.mount("train", "cache_size=0");
      Shell.bash(writing.root(), "echo content > file");
      writing.unmount();
      assertThat(cluster.members("token", "create", "--read-only").ok().err())
          .contains("receives the write keys of 'train'");

      s3.denyWrites();
      s3.clearRequests();
      cluster.fs("set", "train", "--read-only-access-key=reader", "--read-only-secret-key=two").ok();
      Shell.Result created = cluster.members("token", "create", "--fs=train", "--read-only").ok();
      assertThat(created.err()).doesNotContain("warning");
      Path token = Files.writeString(directory.resolve("token"), created.out());

      Mount reading = cluster.mount("train", "ro", "token_file=" + token);
      Warmup.run("add", reading.path("file")).ok();
      assertThat(Shell.bash(reading.root(), "cat file")).isEqualTo("content\n");
      reading.unmount();
      curvefs("fsck", "train", "--meta", cluster.addresses(), "--token-file", token).ok();
      curvefs("gc", "train", "--meta", cluster.addresses(), "--token-file", token).ok();

      assertThat(s3.requests()).extracting(LoggedS3Request::accessKey).containsOnly("reader");
      assertThat(s3.writeRequests()).isEmpty();
    }
  }
}
