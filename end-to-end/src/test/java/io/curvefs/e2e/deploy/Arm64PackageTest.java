package io.curvefs.e2e.deploy;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.e2e.fixture.Await;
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
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the metaserver and the mount of the arm64 package under QEMU's user-mode emulation, next to
 * a native mount. The kernel is the host's, and the emulator lacks Linux AIO and the ioctls of
 * FUSE, without which a worker cannot be restarted. Each emulated JVM is slow to start, so a test
 * checks many things with one mount.
 */
@Tag("long")
@Timeout(1200)
class Arm64PackageTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(10);
  private static final int LARGE_PAGE_BYTES = 64 << 10;
  private static final Path CACHE =
      Path.of(
          Objects.requireNonNullElse(
              System.getenv("XDG_CACHE_HOME"), System.getProperty("user.home") + "/.cache"),
          "curvefs/arm64");

  /** Fills a new directory from the file $source, in the ways that reach the mount differently. */
  private static final String WRITE =
      """
      cp "$source" buffered
      dd if="$source" of=direct bs=1M oflag=direct status=none
      cp buffered copied
      python3 - "$source" << 'EOF'
      import mmap, sys
      data = open(sys.argv[1], 'rb').read()
      with open('mapped', 'w+b') as file:
          file.truncate(len(data))
          with mmap.mmap(file.fileno(), 0) as pages:
              pages[:] = data
              pages.flush()
      EOF
      flock locked sh -c 'echo "small file in $PWD" > small'
      setfattr -n user.colour -v green small
      ln small link
      ln -s small symlink
      mknod device c 240 70000
      chown 1234:5678 small
      chmod 4751 small
      touch -d @1700000000.123456789 small
      """;

  private static final String VERIFY =
      """
      for file in buffered direct copied mapped; do
        cmp "$source" $file
      done
      dd if=buffered bs=1M iflag=direct status=none | cmp "$source" -
      stat -c '%a %h %u:%g %.9Y' small
      stat -c '%F %Hr:%Lr' device
      getfattr --only-values -n user.colour symlink
      """;

  private static final String LIST =
      "find . -mindepth 1 -printf '%p %i %M %n %U %G %s %b %T@ %C@ %l\\n' | sort";

  @TempDir static Path directory;
  private static Cluster cluster;
  private static TlsProxy proxy;
  private static Daemon metaserver;
  private static String meta;

  @BeforeAll
  static void startMetaserver() throws IOException, GeneralSecurityException {
    Shell.run(Checkout.HOME.resolve("end-to-end/src/test/resources/arm64/download"), CACHE).ok();
    Path packager = Checkout.HOME.resolve("bin/package");
    String deb = Shell.run(packager, "--deb", "arm64", "--out", directory).ok().out().strip();
    Shell.run("dpkg-deb", "--extract", deb, directory.resolve("package")).ok();

    byte[] content = new byte[(5 << 20) + 4096];
    new Random(TestSeed.get()).nextBytes(content);
    Files.write(directory.resolve("source"), content);

    cluster = SharedCluster.get();
    proxy = PrivateCa.serve(cluster, directory);
    int port = FreePorts.pair();
    meta = LocalClusterArguments.address(port);
    // The script replaces its first argument, which is the checkout's command.
    List<String> launcher = List.of("bash", "-c", "exec \"$0\" \"${@:2}\"", packaged("curvefs"));
    metaserver =
        Daemon.start(
            line(emulated(LARGE_PAGE_BYTES), launcher),
            TIMEOUT,
            cluster.directory().resolve("arm64-metaserver.log"),
            "metaserver 1",
            LocalClusterArguments.metaserver(1, port, directory.resolve("meta")));
    assertThat(mappedFiles(metaserver.pid())).contains("librocksdbjni-linux-aarch64.so");
  }

  @AfterAll
  static void stop() throws IOException {
    if (metaserver != null) {
      metaserver.kill();
    }
    if (proxy != null) {
      proxy.close();
    }
  }

  @Test
  void both_architectures_share_a_bucket_over_https() throws IOException {
    create(
        "bucket",
        line(
            List.of("--bucket", Cluster.BUCKET, "--region", "us-east-1"),
            List.of("--endpoint", "https://127.0.0.1:" + proxy.port()),
            LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY)));
    Mount arm64 = mount("bucket", line(emulated(LARGE_PAGE_BYTES), packaged("mount.curvefs")));
    Mount host = mount("bucket", line("env", trustingCa(), Checkout.MOUNT));

    assertEachReadsTheOthersFiles(arm64, host);
    assertThat(mappedFiles(arm64.pid()))
        .contains("/jni/boringssl/libnetty_tcnative_linux_aarch_64.so");
    assertThat(Path.of(arm64.root() + ".log")).content().contains("uses the BoringSSL engine");

    String small = "small file in " + arm64.path("arm64");
    Await.until(
        "the metaserver to upload a small write",
        TIMEOUT,
        () -> Shell.run("grep", "-rqsF", small, cluster.directory().resolve("s3")).exit() == 0);

    Await.until(
        "reads from the disk cache, which is filled in the background",
        TIMEOUT,
        () -> {
          MountControlClient.containing(arm64.root()).dropMemory();
          assertIntact(arm64.path("host"));
          return arm64.counted("curvefs.cache.hits{tier=disk}") > 0;
        });

    Mount.unmountAll(arm64, host);
  }

  @Test
  void both_architectures_share_a_volume_with_direct_io() throws IOException {
    Path volume = cluster.newVolume("arm64-volume", 4L << 30);
    create("volume", List.of("--volume", Cluster.uri(volume) + "?direct"));
    Mount arm64 = mount("volume", line(emulated(4096), packaged("mount.curvefs")));
    Mount host = mount("volume", line(Checkout.MOUNT));

    assertEachReadsTheOthersFiles(arm64, host);
    String flags =
        Shell.bash(
            Path.of("/proc/" + arm64.pid()),
            "find fd -ignore_readdir_race -lname '%s' -printf 'fdinfo/%%f\\n'".formatted(volume)
                + " | xargs sed -n 's/^flags:\\t//p'");
    assertThat(flags.lines())
        .as("the flags of the volume's descriptors include O_DIRECT")
        .isNotEmpty()
        .allMatch(octal -> (Integer.parseInt(octal, 8) & LinuxAbi.O_DIRECT) != 0);

    Mount.unmountAll(arm64, host);
  }

  private static void assertEachReadsTheOthersFiles(Mount arm64, Mount host) throws IOException {
    assertThat(mappedFiles(arm64.pid())).contains("aarch64-linux-gnu/libfuse.so.2");
    run(Files.createDirectory(arm64.path("arm64")), WRITE);
    run(Files.createDirectory(host.path("host")), WRITE);
    assertIntact(host.path("arm64"));
    assertIntact(arm64.path("host"));
    assertThat(run(arm64.root(), LIST)).isEqualTo(run(host.root(), LIST));
    String statfs = "stat -f -c '%s %S %b %l' .";
    assertThat(run(arm64.root(), statfs)).isEqualTo(run(host.root(), statfs));
  }

  private static void assertIntact(Path written) {
    assertThat(run(written, VERIFY).lines())
        .containsExactly(
            "4751 2 1234:5678 1700000000.123456789", "character special file 240:70000", "green");
  }

  private static String run(Path in, String script) {
    return Shell.bash(in, "source=" + directory.resolve("source") + "\n" + script);
  }

  /** Retries, because the emulated metaserver's first TLS handshake can exceed its time limit. */
  private static void create(String fileSystem, List<String> storage) {
    Object[] command = line("fs", "create", fileSystem, "--meta", meta, storage).toArray();
    Await.until(
        "the creation of " + fileSystem,
        TIMEOUT,
        () -> {
          Shell.Result result = InProcessCommand.curvefs(command);
          return !result.err().contains("try again later") && result.ok().exit() == 0;
        });
  }

  private static Mount mount(String fileSystem, List<String> helper) throws IOException {
    Mount mount = cluster.unmounted(fileSystem);
    Path root = Files.createDirectories(mount.root());
    String options = "mount_wait=300,cache_dir=%s.cache,log_file=%s.log".formatted(root, root);
    Shell.run(line(helper, meta + "/" + fileSystem, root, "-o", options).toArray()).ok();
    return mount;
  }

  /**
   * Returns the start of a command that uses the arm64 Java, and not the checkout's jars.
   *
   * @param pageBytes the page size that the process sees; the kernel keeps its own
   */
  private static List<String> emulated(int pageBytes) {
    return line(
        List.of("env", "-u", "CURVEFS_LIB", "JAVA_HOME=" + CACHE.resolve("java")),
        List.of("QEMU_PAGESIZE=" + pageBytes, trustingCa()));
  }

  private static String trustingCa() {
    return "AWS_CA_BUNDLE=" + directory.resolve("ca.pem");
  }

  private static String packaged(String command) {
    return directory.resolve("package/usr/lib/curvefs/bin").resolve(command).toString();
  }

  private static String mappedFiles(long pid) {
    return Shell.run("grep", "-o", "/.*", "/proc/" + pid + "/maps").ok().out();
  }
}
