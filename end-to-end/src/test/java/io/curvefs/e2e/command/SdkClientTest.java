package io.curvefs.e2e.command;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ClientChoice;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** {@code --s3-client}, as a store that records its requests sees it. */
@Tag("extended")
@Timeout(300)
class SdkClientTest {
  private static final String NAME = "sdk-client";
  private static final List<String> KEYS = LocalClusterArguments.keys("lab", "lab-secret");

  private final Cluster cluster = SharedCluster.get();

  private Shell.Result run(Object... command) {
    return cluster.run(line(command)).ok();
  }

  @Test
  void one_setting_selects_the_client_of_mounts_metaservers_and_commands() throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start()) {
      s3.requireKeys(S3Credentials.of("lab", "lab-secret"));
      s3.bucket("home");
      s3.bucket("replica");
      s3.bucket("exports");
      s3.bucket("source").enableVersioning();
      s3.bucket("source").put("set/a", "imported");
      List<String> store = line("--endpoint", s3.endpoint(), KEYS);

      run("fs", "create", NAME, "--bucket=home", "--s3-client=sdk", store);
      run(
          "site",
          "add",
          "far",
          "--fs",
          NAME,
          "--replica=s3://replica",
          "--replica-access-key=lab",
          "--replica-secret-key=lab-secret");
      Mount mount = cluster.mount(NAME, "cache_size=0", "site=far");
      Shell.bash(mount.root(), "mkdir run; echo small > run/small; seq 3000000 > run/large");
      mount.awaitSmallWrites();
      mount.dropCaches();
      Shell.bash(
          mount.root(), "dd if=run/large iflag=nocache count=0; seq 3000000 | cmp - run/large");
      curvefs(line("import", "s3://source/set/", mount.path("set"), store).toArray()).ok();
      s3.bucket("source").put("set/a", "replaced after the import");
      assertThat(mount.path("set/a")).hasContent("imported");
      curvefs(line("export", mount.path("run"), "s3://exports", store).toArray()).ok();
      run("fs", "backup", NAME);
      run("fsck", NAME, "--read");
      assertThat(run("recover", "s3://home", "--s3-client=sdk", store).out()).contains(NAME);

      assertThat(s3.requests())
          .extracting(request -> request.method() + " " + request.bucket())
          .contains(
              "PUT home",
              "GET home",
              "POST home",
              "DELETE home",
              "GET replica",
              "GET source",
              "PUT exports");
      assertThat(s3.requests())
          .flatExtracting(request -> request.query().keySet())
          .contains("versionId", "partNumber");
      assertThat(s3.requests())
          .filteredOn(request -> S3ClientChoice.of(request) != S3ClientChoice.SDK)
          .isEmpty();

      for (S3ClientChoice client : List.of(S3ClientChoice.BUILTIN, S3ClientChoice.SDK)) {
        assertThat(
                run("fs", "set", NAME, "--s3-client", client.name().toLowerCase(Locale.ROOT)).err())
            .isEmpty();
        s3.clearRequests();
        Shell.bash(mount.root(), "seq 100000 > large-" + client + "; echo x > small-" + client);
        mount.awaitSmallWrites();

        assertThat(s3.writeRequests())
            .filteredOn(request -> request.key().contains("/data/"))
            .hasSizeGreaterThanOrEqualTo(2)
            .extracting(S3ClientChoice::of)
            .containsOnly(client);
      }
      mount.unmount();
      run("fs", "delete", NAME, "--yes");
    }
  }
}
