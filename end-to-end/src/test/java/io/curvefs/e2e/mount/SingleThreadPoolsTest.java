package io.curvefs.e2e.mount;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.localcluster.LocalClusterArguments;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs a metaserver, mounts and commands with one thread in each pool. A task that waits for
 * another task of its own pool then hangs at once, instead of only under a load that fills the
 * pool.
 */
@Timeout(600)
@Tag("extended")
class SingleThreadPoolsTest {
  private static final String ONE_THREAD = "-Dcurvefs.pool_threads_max=1";
  private static final Duration TIMEOUT = Duration.ofSeconds(90);
  private static final List<String> KEYS =
      LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);
  private static final int LOGS = 8;
  private static final String JOB =
      """
      import fcntl, mmap, os, concurrent.futures
      DATA = bytes(range(251)) * 40_000
      def in_parallel(step, *roots):
          with concurrent.futures.ThreadPoolExecutor(4) as threads:
              return sum(threads.map(lambda n: step(n, *roots), range(4)))
      def write(n, root):
          os.makedirs(f'{root}/new{n}/sub')
          with open(f'{root}/new{n}/sub/large', 'wb') as file:
              file.write(DATA)
          for line in range(40):
              with open(f'{root}/new{n}/lines', 'a') as file:
                  file.write('line\\n')
          with open(f'{root}/new{n}/mapped', 'w+b') as file:
              file.truncate(8192)
              with mmap.mmap(file.fileno(), 8192) as pages:
                  pages[:4] = b'page'
          os.rename(f'{root}/new{n}', f'{root}/tree/{n}')
          return 1
      def verify(n, root):
          read = lambda name: open(f'{root}/{n}/{name}', 'rb').read()
          return (read('sub/large'), read('lines'), read('mapped')[:4]) == (DATA, b'line\\n' * 40, b'page')
      def count(n, *roots):
          for turn in range(3):
              with open(roots[n % 2] + '/counter', 'a') as file:
                  fcntl.flock(file, fcntl.LOCK_EX)
                  file.write('x')
          return 3
      """;

  private static Cluster cluster;

  @BeforeAll
  static void start() {
    cluster = new Cluster(1, List.of(), ONE_THREAD);
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  private static Mount unmounted(String fileSystem, String... options) {
    Mount mount = cluster.unmounted(fileSystem, options);
    mount.addJavaFlags(ONE_THREAD);
    return mount;
  }

  private static void curvefs(Object... arguments) {
    List<String> launcher =
        line(
            "env",
            "CURVEFS_JAVA_FLAGS=-XX:TieredStopAtLevel=1 " + ONE_THREAD,
            "CURVEFS_META=" + cluster.addresses(),
            Checkout.CURVEFS);
    Shell.run(line(launcher, line(arguments)).toArray()).ok();
  }

  /** Runs programs on two mounts, and leaves a tree that {@link #verify} accepts. */
  private static void runPrograms(Python job, Mount writer, Mount reader) throws IOException {
    Files.createDirectory(writer.path("tree"));
    job.run(
        "logs = [os.open(f'%s/log{n}', os.O_CREAT | os.O_WRONLY | os.O_APPEND) for n in range(%d)]"
            .formatted(writer.root(), LOGS));
    job.run("for log in logs: os.write(log, b'line')");
    assertThat(job.ask("in_parallel(write, '%s')".formatted(writer.root()))).isEqualTo("4");
    verify(job, reader.path("tree"));
    assertThat(job.ask("in_parallel(count, '%s', '%s')".formatted(writer.root(), reader.root())))
        .isEqualTo("12");
    for (int n = 0; n < LOGS; n++) {
      Path log = reader.path("log" + n);
      Await.until("the periodic flush", TIMEOUT, () -> Files.readString(log).equals("line"));
    }
    job.run("for log in logs: os.close(log)");
  }

  private static void verify(Python job, Path tree) {
    assertThat(job.ask("in_parallel(verify, '%s')".formatted(tree))).isEqualTo("4");
  }

  @Test
  void programs_jobs_and_commands_finish_in_a_bucket(@TempDir Path local) throws IOException {
    cluster.createFileSystem(Storage.BUCKET, "moved");
    try (Memcached memcached = Memcached.start();
        Python job = new Python(JOB)) {
      cluster.cacheCluster("add", "shared", memcached.address()).ok();
      cluster.cacheCluster("bind", "shared", "--fs", "moved").ok();
      Mount direct = unmounted("moved", "upload_limit=1G");
      Mount writeback = unmounted("moved", "writeback");
      Mount.mountAll(direct, writeback);
      Path tree = direct.path("tree");

      runLogsThroughSlowStore(job, direct);
      runPrograms(job, writeback, direct);

      curvefs("quota", "set", "moved", "/tree", "--bytes=1G");
      curvefs("snapshot", "create", tree, "first");
      curvefs("clone", tree, direct.path("clone"));
      curvefs("copy", direct.path("clone"), writeback.path("copy"));
      curvefs("copy", "--check", tree, direct.path("copy"));
      curvefs("warmup", "add", direct.path("copy"));
      curvefs("compact", tree);
      verify(job, direct.path("copy"));
      curvefs("remove", direct.path("clone"));
      curvefs("fsck", "moved", "--read");
      curvefs("gc", "moved");
      curvefs("fs", "backup", "moved");
      curvefs(
          "export",
          tree,
          "s3://" + Cluster.BUCKET + "/exported/",
          "--endpoint",
          cluster.endpoint(),
          KEYS);
      curvefs("cluster", "check");
      Mount.unmountAll(direct, writeback);
    }
    curvefs("dump", "moved", local.resolve("dump"), "--release");
    cluster.fs("delete", "moved", "--yes").ok();
    Await.until("the deletion", TIMEOUT, () -> !cluster.fs("list").ok().out().contains("moved"));
    curvefs("load", "loaded", local.resolve("dump"), KEYS);
  }

  /** The periodic flush of the first log holds its thread while the others become due. */
  private static void runLogsThroughSlowStore(Python job, Mount mount) {
    job.run(
        "slow = [os.open(f'%s/slow{n}', os.O_CREAT | os.O_WRONLY | os.O_APPEND) for n in range(%d)]"
            .formatted(mount.root(), LOGS));
    double before = commits(mount);
    cluster.s3().signal("STOP");
    try {
      job.run("for log in slow: os.write(log, b'line')");
      Await.until("the empty commits", TIMEOUT, () -> commits(mount) >= before + LOGS);
    } finally {
      cluster.s3().signal("CONT");
    }
    job.run("for log in slow: os.close(log)");
  }

  private static double commits(Mount mount) {
    return mount.counted(name -> name.matches("(?i)curvefs\\.meta\\.requests\\{.*=commit}"));
  }

  @Test
  void programs_and_jobs_finish_on_a_volume() throws IOException {
    cluster.createFileSystem(Storage.VOLUME, "volume");
    Mount writer = unmounted("volume");
    Mount reader = unmounted("volume");
    Mount.mountAll(writer, reader);
    try (Python job = new Python(JOB)) {
      runPrograms(job, writer, reader);

      curvefs("warmup", "add", writer.path("tree"));
      curvefs("fsck", "volume");
      verify(job, writer.path("tree"));
    }
    Mount.unmountAll(writer, reader);
  }
}
