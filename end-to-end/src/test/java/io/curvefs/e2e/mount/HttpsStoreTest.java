package io.curvefs.e2e.mount;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Daemon;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.PrivateCa;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.objectstore.testing.TlsProxy;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Mounts a bucket over HTTPS, with a certificate from a private CA. */
@Tag("extended")
class HttpsStoreTest {
  private static final String FILE_SYSTEM = "https-store";

  @TempDir static Path directory;
  private static Cluster cluster;
  private static TlsProxy proxy;
  private static Daemon metaserver;
  private static String meta;

  @BeforeAll
  static void createFileSystem() throws IOException, GeneralSecurityException {
    cluster = SharedCluster.get();
    proxy = PrivateCa.serve(cluster, directory);
    // The metaserver uses the bucket too, so the shared one, which lacks the CA, cannot serve.
    int port = FreePorts.pair();
    meta = LocalClusterArguments.address(port);
    metaserver =
        Daemon.start(
            List.of("env", trusting("ca.pem")),
            Duration.ofMinutes(3),
            cluster.directory().resolve("https-metaserver.log"),
            "metaserver 1",
            LocalClusterArguments.metaserver(1, port, directory.resolve("meta")));
    List<String> create =
        line(
            List.of("fs", "create", FILE_SYSTEM, "--meta", meta, "--bucket", Cluster.BUCKET),
            List.of("--endpoint", "https://127.0.0.1:" + proxy.port(), "--region", "us-east-1"),
            LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY));
    InProcessCommand.curvefs(create.toArray()).ok();
  }

  @AfterAll
  static void stop() throws IOException {
    proxy.close();
    metaserver.kill();
  }

  private static String trusting(String bundle) {
    return "AWS_CA_BUNDLE=" + directory.resolve(bundle);
  }

  private static Shell.Result tryMount(Mount mount, String bundle, int waitSeconds)
      throws IOException {
    Path root = Files.createDirectories(mount.root());
    String options =
        "cache_size=0,s3_timeout=120,mount_wait=%d,cache_dir=%s.cache,log_file=%s.log"
            .formatted(waitSeconds, root, root);
    return Shell.run(
        "env", trusting(bundle), Checkout.MOUNT, meta + "/" + FILE_SYSTEM, root, "-o", options);
  }

  @Test
  void a_mount_writes_and_reads_also_after_a_crash_with_the_ca_file_removed() throws IOException {
    byte[] content = new byte[(4 << 20) + 300_001];
    new Random(1).nextBytes(content);
    Path bundle = Files.copy(directory.resolve("ca.pem"), directory.resolve("removed.pem"));
    Mount mount = cluster.unmounted(FILE_SYSTEM);
    tryMount(mount, "removed.pem", 120).ok();
    Files.write(mount.path("before"), content);
    assertColdRead(mount, "before", content);

    Files.delete(bundle);
    mount.killWorker();
    mount.awaitServing();

    assertColdRead(mount, "before", content);
    Files.write(mount.path("after"), content);
    assertColdRead(mount, "after", content);
    assertThat(Path.of("/proc/" + mount.pid() + "/maps"))
        .content()
        .as("BoringSSL needs no temporary file")
        .contains("/jni/boringssl/");
    assertThat(Path.of(mount.root() + ".log")).content().contains("uses the BoringSSL engine");

    InProcessCommand.curvefs("fs", "set", FILE_SYSTEM, "--meta", meta, "--s3-client=sdk").ok();
    Files.write(mount.path("sdk"), content);
    assertColdRead(mount, "sdk", content);
    InProcessCommand.curvefs("fs", "set", FILE_SYSTEM, "--meta", meta, "--s3-client=builtin").ok();
    mount.unmount();
  }

  private static void assertColdRead(Mount mount, String name, byte[] content) throws IOException {
    mount.dropCaches();
    Shell.run("dd", "if=" + mount.path(name), "iflag=nocache", "count=0").ok();
    double gets = mount.distinctGets();
    assertThat(Arrays.mismatch(Files.readAllBytes(mount.path(name)), content)).isEqualTo(-1);
    assertThat(mount.distinctGets() - gets).as("GETs for two blocks").isGreaterThanOrEqualTo(2);
  }

  @Test
  void a_mount_refuses_a_certificate_from_another_ca() throws IOException {
    Mount mount = cluster.unmounted(FILE_SYSTEM);
    assertThat(tryMount(mount, "other-ca.pem", 120).oneLineError())
        .contains("no secure connection", "certification path", "AWS_CA_BUNDLE", "other-ca.pem");
    assertThat(tryMount(mount, "ca.key", 120).oneLineError())
        .contains("ca.key is not a file of PEM");
    assertThat(mount.isMounted()).isFalse();
  }
}
