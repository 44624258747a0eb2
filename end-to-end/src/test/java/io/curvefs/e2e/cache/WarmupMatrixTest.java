package io.curvefs.e2e.cache;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * The test plan of CurveFS 2.4 for warmups: each kind of target, with a cache that is too small or
 * large enough, through each disturbance. Contents are compared by checksum each time.
 *
 * <p>{@code -Dcurvefs.test.entries=1000000} has it take hours, and directories of that size.
 *
 * <p>With {@code -Dcurvefs.test.metaservers=1} and an empty {@code -Dcurvefs.test.java-flags=},
 * that run takes an hour and a half. Three metaservers would triple the time to create the files.
 */
@Tag("long")
class WarmupMatrixTest {
  private static final int ENTRIES = Integer.getInteger("curvefs.test.entries", 120);

  /** With one, files are created three times as fast; it comes back at once when it is killed. */
  private static final int METASERVERS = Integer.getInteger("curvefs.test.metaservers", 3);

  /** Of a directory, as many entries as that have content; the others are empty. */
  private static final int WITH_CONTENT = 1_000;

  private static final int ENTRIES_PER_SCRIPT = 10_000;
  private static final int WRITERS_MAX = 4;
  private static final String GETS = "curvefs.s3.requests{verb=GET}";

  /** Of all names and sizes, and of what is in those files that are not empty. */
  private static final String CHECKSUM =
      "all=$(find . -type f -printf '%s %P\\n' | LC_ALL=C sort); (echo \"$all\";"
          + " echo \"$all\" | grep -v '^0 ' | cut -d' ' -f2- | xargs -d '\\n' md5sum) | md5sum";

  private static Cluster cluster;
  private static final Map<String, String> checksums = new HashMap<>();

  private final List<Mount> mounts = new ArrayList<>();
  @TempDir private Path caches;

  enum Target {
    /** Three seconds of warmup each: a disturbance comes in the middle. */
    LARGE_FILE("large", "6M", "cache_size=8M", "cache_size=1G"),
    HUGE_DIRECTORY("huge", "160K", "cache_files=100", "cache_files=5000000");

    private final String directory;
    private final String bandwidth;
    private final String tooSmall;
    private final String largeEnough;

    Target(String directory, String bandwidth, String tooSmall, String largeEnough) {
      this.directory = directory;
      this.bandwidth = bandwidth;
      this.tooSmall = tooSmall;
      this.largeEnough = largeEnough;
    }
  }

  enum Disturbance {
    NONE,
    REMOUNT,
    OTHER_FILES_READ_AND_WRITTEN,
    METASERVER_KILLED,
    SAME_TREE_BY_TWO_MOUNTS_WITH_SEPARATE_CACHES,
    SAME_TREE_BY_TWO_MOUNTS_WITH_ONE_CACHE,
    DIFFERENT_TREES_BY_TWO_MOUNTS_WITH_ONE_CACHE
  }

  static Stream<Arguments> cases() {
    List<Arguments> cases = new ArrayList<>();
    for (Disturbance disturbance : Disturbance.values()) {
      for (Target target : Target.values()) {
        for (boolean fits : List.of(true, false)) {
          cases.add(Arguments.of(target, fits, disturbance));
        }
      }
    }
    return cases.stream();
  }

  /** Each target twice, as {@code a} and, smaller if it is a directory, as {@code b}. */
  @BeforeAll
  static void fill() {
    cluster = new Cluster(METASERVERS);
    cluster.balance("pause").ok();
    cluster.createFileSystem("matrix");
    // The kernel lets each mount create one file at a time in a directory.
    List<Mount> writers = new ArrayList<>(List.of(cluster.mount("matrix")));
    while (ENTRIES > ENTRIES_PER_SCRIPT && writers.size() < WRITERS_MAX) {
      writers.add(cluster.mount("matrix"));
    }
    Mount writer = writers.get(0);
    Shell.bash(
        writer.root(),
        "mkdir -p large/a large/b huge/a huge/b; for d in a b; do"
            + " head -c 16M /dev/urandom > large/$d/file; done");
    entries(writers, "huge/a", ENTRIES);
    entries(writers, "huge/b", ENTRIES / 10);
    for (Target target : Target.values()) {
      for (String tree : List.of("a", "b")) {
        String path = target.directory + "/" + tree;
        checksums.put(path, Shell.bash(writer.path(path), CHECKSUM));
      }
    }
    writers.forEach(Mount::unmount);
  }

  private static void entries(List<Mount> writers, String directory, int count) {
    String places =
        writers.stream().map(writer -> writer.path(directory).toString()).collect(joining(" "));
    for (int first = 1; first <= count; first += ENTRIES_PER_SCRIPT) {
      Shell.bash(
          writers.get(0).root(),
          "seq %d %d | xargs -P 8 -n 100 bash -c 'in=(%s); cd ${in[$1 / 100 %% %d]}; for i; do if (( i %% %d == 0 )); then"
                  .formatted(
                      first,
                      Math.min(count, first + ENTRIES_PER_SCRIPT - 1),
                      places,
                      writers.size(),
                      Math.max(1, count / WITH_CONTENT))
              + " head -c 4096 /dev/urandom > $i; else : > $i; fi; done' _");
    }
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  @AfterEach
  void unmount() {
    mounts.stream().filter(Mount::isMounted).forEach(Mount::unmount);
  }

  private Mount mount(String... options) {
    List<String> all = new ArrayList<>(List.of(options));
    all.add("memory_cache=16M"); // one budget for all that is under way
    Mount mount = cluster.mount("matrix", all.toArray(new String[0]));
    mounts.add(mount);
    return mount;
  }

  private static Shell.Result warmup(Object... arguments) {
    List<Object> command = new ArrayList<>(List.of(Checkout.CURVEFS, "warmup"));
    command.addAll(List.of(arguments));
    return Shell.run(command.toArray());
  }

  /**
   * A job that has begun and takes its time, whether what it is to fetch fits or not: its one
   * thread waits for the bandwidth limit before each block.
   */
  private static String begin(Mount mount, Target target, String tree) {
    String job = add(mount, target, tree);
    awaitBegin(mount);
    return job;
  }

  private static String add(Mount mount, Target target, String tree) {
    return warmup(
            "add",
            mount.path(target.directory + "/" + tree),
            "-d",
            "--force",
            "--threads",
            1,
            "--bandwidth",
            target.bandwidth)
        .ok()
        .out()
        .strip();
  }

  private static void awaitBegin(Mount mount) {
    Await.until(
        "the warmup's first bytes, or its end",
        Duration.ofMinutes(5),
        // One that can put nothing into its cache ends at once.
        () ->
            mount.counted("curvefs.warmup.bytes") > 0 || mount.counted("curvefs.warmup.jobs") == 0);
  }

  /** The same into an empty cache, where something fits: it is in its middle now. */
  private static String beginAlone(Mount mount, Target target) {
    String job = begin(mount, target, "a");
    assertThat(mount.counted("curvefs.warmup.jobs")).as("jobs in their middle").isPositive();
    return job;
  }

  private static void awaitEnd(Mount mount, String job, boolean fits) {
    Shell.Result end = warmup("status", job, "--mount", mount.root(), "--watch");
    assertThat(end.exit()).as(end.out() + end.err()).isEqualTo(fits ? 0 : 1);
  }

  private static void requireContent(Mount mount, Target target, String tree, boolean fits) {
    String path = target.directory + "/" + tree;
    double gets = mount.counted(GETS);
    assertThat(Shell.bash(mount.path(path), CHECKSUM)).isEqualTo(checksums.get(path));
    if (fits) {
      assertThat(mount.counted(GETS) - gets).as("objects fetched after the warmup").isZero();
    }
  }

  @ParameterizedTest(name = "{0}, fits {1}, {2}")
  @MethodSource("cases")
  @Timeout(3600)
  void every_byte_is_right_and_what_fits_is_there(
      Target target, boolean fits, Disturbance disturbance) {
    String limit = fits ? target.largeEnough : target.tooSmall;
    Mount mount = mount(limit, "cache_dir=" + caches.resolve("0"));
    switch (disturbance) {
      case NONE -> awaitEnd(mount, begin(mount, target, "a"), fits);
      case REMOUNT -> {
        String job = beginAlone(mount, target);
        mount.unmount();
        mount.mount();
        awaitEnd(mount, job, fits);
      }
      case OTHER_FILES_READ_AND_WRITTEN -> {
        String job = beginAlone(mount, target);
        Shell.bash(
            mount.root(),
            "head -c 8M /dev/urandom > written; s=$(md5sum < written); head -c 4K large/b/file > new;"
                + " mv new written.2; cmp -n 4096 written.2 large/b/file;"
                + " test \"$(md5sum < written)\" = \"$s\"; rm written written.2");
        awaitEnd(mount, job, fits);
      }
      case METASERVER_KILLED -> {
        String job = beginAlone(mount, target);
        cluster.metaserver(1).kill();
        if (METASERVERS == 1) {
          cluster.startMetaserver(1);
        }
        awaitEnd(mount, job, fits);
        requireContent(mount, target, "a", fits);
        if (METASERVERS > 1) {
          cluster.startMetaserver(1);
        }
      }
      case SAME_TREE_BY_TWO_MOUNTS_WITH_SEPARATE_CACHES, SAME_TREE_BY_TWO_MOUNTS_WITH_ONE_CACHE -> {
        boolean separate = disturbance == Disturbance.SAME_TREE_BY_TWO_MOUNTS_WITH_SEPARATE_CACHES;
        Mount other = mount(limit, "cache_dir=" + caches.resolve(separate ? "1" : "0"));
        String job = add(mount, target, "a"); // at the same time
        String otherJob = add(other, target, "a");
        awaitEnd(mount, job, fits);
        awaitEnd(other, otherJob, fits);
        requireContent(other, target, "a", fits);
      }
      case DIFFERENT_TREES_BY_TWO_MOUNTS_WITH_ONE_CACHE -> {
        Mount other = mount(limit, "cache_dir=" + caches.resolve("0"));
        String job = add(mount, target, "a");
        String otherJob = add(other, target, "b");
        awaitEnd(mount, job, fits);
        Shell.Result otherEnd = warmup("status", otherJob, "--mount", other.root(), "--watch");
        assertThat(!fits || otherEnd.exit() == 0).as(otherEnd.out() + otherEnd.err()).isTrue();
        requireContent(other, target, "b", fits);
      }
    }
    requireContent(mount, target, "a", fits);
  }
}
