package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.json.JsonMapper;

/**
 * Runs a job that verifies its data on three mounts with write-back and a shared cache. Meanwhile
 * one thread administers the five metaservers, and another one damages or rolls back disks and
 * kills processes. The run lasts for the minutes of the property {@code curvefs.combined.minutes},
 * and until each action has happened.
 */
@Tag("long")
@Timeout(4 * 3600)
class CombinedFaultsTest {
  private static final Duration DURATION =
      Duration.ofMinutes(Long.getLong("curvefs.combined.minutes", 30));
  private static final long SEED = Long.getLong("curvefs.test.seed", 1);
  private static final Duration COMMAND_MAX = Duration.ofMinutes(12);
  private static final String DESCRIBE =
      """
      export LC_ALL=C
      find job job.snapshots -printf '%p %y %m %U %n %T@\\n' | sort
      find job job.snapshots -type f -print0 | xargs -0 -P 8 -n 20 md5sum | sort
      """;

  /** A user who may own only one file. */
  private static final int LIMITED_USER = 2000;

  private static final String EXCEED_QUOTA =
      """
      touch first second; chown %1$d first
      chown %1$d second 2>&1 || true
      rm first second
      """
          .formatted(LIMITED_USER);

  private interface Action {
    void run(Random random) throws Exception;
  }

  private final Cluster cluster =
      new Cluster(3, List.of("--snapshot-entries=500", "--block-cache-mib=16"));
  private final Memcached memcached = Memcached.start("-m", "256");
  private final List<Mount> mounts = new ArrayList<>();

  /** The metaservers that are not being removed, oldest first. Guards their starts and stops. */
  private final List<Integer> servers = new ArrayList<>(List.of(1, 2, 3));

  /** How often each server's disk was damaged. A replica is repaired only three times a week. */
  private final Map<Integer, Integer> damages = new HashMap<>();

  /** The steps that the job had finished before each snapshot. */
  private final Map<String, List<Integer>> snapshots = new LinkedHashMap<>();

  private final AtomicReference<Throwable> failure = new AtomicReference<>();
  private CombinedJob job;
  private int damageTurn;
  private int repairs;
  private int snapshotAttempts;

  @AfterEach
  void stop() {
    if (job != null) {
      job.close();
    }
    memcached.close();
    cluster.close();
  }

  @Test
  void a_job_keeps_everything_that_it_wrote_and_so_does_a_recovery() throws Exception {
    start();
    Map<String, Action> administration = new LinkedHashMap<>();
    administration.put("split a group", this::split);
    administration.put("take a snapshot", random -> snapshot());
    administration.put("take backups", random -> backUp());
    administration.put("replace a server", random -> replaceOldestServer());
    administration.put("set quotas", this::setQuotas);
    Map<String, Action> faults = new LinkedHashMap<>();
    faults.put("kill a metaserver", random -> restart(random, server -> {}));
    faults.put("damage a disk", this::damageDisk);
    faults.put("roll a disk back", random -> rollBackDisk());
    faults.put("kill a worker", this::killWorker);
    faults.put("kill a mount", this::killMount);
    faults.put("kill memcached and the store", random -> killCacheAndStore());

    Concurrently.forEach(List.of(administration, faults), this::repeat);

    if (failure.get() != null) {
      throw new AssertionError("seed " + SEED, failure.get());
    }
    List<Integer> steps = job.stop();
    log("the job has finished the steps " + steps + ", and " + repairs + " disks were repaired");
    assertThat(repairs).as("repairs").isPositive();
    assertThat(memcached.counted("get_hits")).as("memcached hits").isPositive();
    Path tree = mounts.get(0).path(CombinedJob.TREE);
    Shell.run(Checkout.CURVEFS, "writeback", "wait", tree, "--timeout", "5m").ok();
    mounts.forEach(Mount::unmount);
    memcached.flush();
    String original = verify(cluster, steps);
    cluster.members("check").ok();
    cluster.fs("backup", "train").ok();
    servers.forEach(server -> cluster.metaserver(server).kill());
    try (Cluster successor = new Cluster(1)) {
      recover(successor);
      assertThat(verify(successor, steps)).isEqualTo(original);
    }
  }

  private void start() throws IOException {
    cluster.cacheCluster("add", "shared", memcached.address()).ok();
    cluster.createFileSystem(Storage.BUCKET, "train", "--cache-cluster=shared");
    for (int host = 0; host < 3; host++) {
      mounts.add(
          cluster.mount(
              "train", "allow_writeback,cache_size=32M,memory_cache=16M,memcached_populate=all"));
    }
    job = new CombinedJob(cluster.directory().resolve("job"), mounts);
    job.awaitProgress();
    servers.add(cluster.join());
    servers.add(cluster.join());
  }

  private void repeat(Map<String, Action> actions) {
    Random random = new Random(SEED);
    List<String> names = new ArrayList<>(actions.keySet());
    long end = System.nanoTime() + DURATION.toNanos();
    try {
      for (int done = 0; done < names.size() || System.nanoTime() - end < 0; done++) {
        if (done % names.size() == 0) {
          Collections.shuffle(names, random);
        }
        if (failure.get() != null) {
          return;
        }
        String name = names.get(done % names.size());
        log(name + ", after the steps " + job.steps());
        actions.get(name).run(random);
        job.awaitProgress();
      }
    } catch (Exception | AssertionError e) {
      failure.compareAndSet(null, e);
    }
  }

  private static void log(String event) {
    System.out.println(LocalTime.now(ZoneOffset.UTC) + " " + event);
  }

  /** Repeats a command that the other thread's actions can make fail. */
  private void untilOk(String what, Callable<Shell.Result> command) {
    Await.until(
        what,
        COMMAND_MAX,
        () -> {
          assertThat(failure.get()).as("the other thread's failure").isNull();
          Shell.Result result = command.call();
          if (result.exit() != 0) {
            log(what + " is repeated: " + result);
            job.awaitProgress();
          }
          return result.exit() == 0;
        });
  }

  private void split(Random random) {
    untilOk(
        "balance split",
        () -> {
          Shell.Result status = cluster.balance("status", "--json");
          if (status.exit() != 0) {
            return status;
          }
          List<Integer> groups = new ArrayList<>();
          for (var group : JsonMapper.shared().readTree(status.out()).get("groups")) {
            if (group.get("inodes").asLong() > 0) {
              groups.add(group.get("id").asInt());
            }
          }
          Collections.shuffle(groups, random);
          // A group with one partition cannot be split, and in the end all groups are like that.
          return groups.stream()
              .map(group -> cluster.balance("split", group))
              .filter(result -> !result.err().contains("of its 1 partitions"))
              .findFirst()
              .orElse(status);
        });
  }

  private void snapshot() throws IOException {
    List<Integer> steps = job.steps();
    Path tree = mounts.get(0).path(CombinedJob.TREE);
    untilOk(
        "snapshot create",
        () -> Shell.run(Checkout.CURVEFS, "snapshot", "create", tree, "v" + ++snapshotAttempts));
    snapshots.put("v" + snapshotAttempts, steps);
  }

  private void backUp() {
    untilOk("fs backup", () -> cluster.fs("backup", "train"));
    String file = cluster.directory().resolve("backup").toString();
    untilOk("backup", () -> cluster.run(List.of("backup", file)));
  }

  /** The first of these quotas makes the metaservers count the files by owner while they change. */
  private void setQuotas(Random random) {
    setQuota("--default-user", "--bytes=" + random.nextInt(1, 100) + "T");
    setQuota("--user=" + LIMITED_USER, "--inodes=1");
  }

  private void setQuota(String owner, String limit) {
    untilOk("quota set", () -> cluster.run(List.of("quota", "set", "train", owner, limit)));
  }

  private void replaceOldestServer() {
    int oldest;
    synchronized (servers) {
      servers.add(cluster.join());
      oldest = servers.remove(0);
    }
    untilOk("cluster remove", () -> cluster.members("remove", oldest));
    Await.until("the removed server's exit", COMMAND_MAX, () -> !isAlive(oldest));
    untilOk("balance run", () -> cluster.balance("run", "--wait"));
  }

  private boolean isAlive(int server) {
    return cluster.metaserver(server).isAlive();
  }

  private interface WhileDown {
    void run(int server) throws IOException;
  }

  private void restart(Random random, WhileDown action) throws IOException {
    synchronized (servers) {
      restart(servers.get(random.nextInt(servers.size())), action);
    }
  }

  private void restart(int server, WhileDown action) throws IOException {
    log("killing metaserver " + server);
    cluster.metaserver(server).kill();
    action.run(server);
    job.awaitProgress();
    cluster.startMetaserver(server);
  }

  /** Returns once all replicas are sound again, so that only one disk is bad at a time. */
  private void damageDisk(Random random) throws IOException {
    int server;
    synchronized (servers) {
      server = leastDamagedServer();
      if (!countDamage(server)) {
        return;
      }
      switch (damageTurn++ % 3) {
        case 0 -> restart(server, id -> flipBits(id, "log/\\d+\\.(log|sst)", random));
        case 1 -> flipBits(server, "\\d+/state/\\d+\\.sst", random);
        default -> restart(server, id -> DirectoryTrees.remove(groups(id).resolve("log")));
      }
    }
    untilOk("cluster check", () -> cluster.members("check"));
    if (cluster.metaserver(server).log().contains("damaged")) {
      repairs++;
    }
  }

  /** Puts back an earlier copy of a server's data directory, which its peers must notice. */
  private void rollBackDisk() throws IOException {
    synchronized (servers) {
      int server = leastDamagedServer();
      if (!countDamage(server)) {
        return;
      }
      Path disk = cluster.dataDirectory(server);
      Path copy = cluster.directory().resolve("earlier-disk");
      restart(server, id -> Shell.run("cp", "-a", disk, copy).ok());
      // The peers learn of the server's later state within a second, which these steps outlast.
      untilOk("cluster check", () -> cluster.members("check"));
      job.awaitProgress();
      job.awaitProgress();
      restart(
          server,
          id -> {
            DirectoryTrees.remove(disk);
            Files.move(copy, disk);
          });
      Await.until(
          "the rollback's detection",
          COMMAND_MAX,
          () -> cluster.metaserver(server).log().contains("has returned to an earlier state"));
    }
    untilOk("cluster check", () -> cluster.members("check"));
  }

  private int leastDamagedServer() {
    return Collections.min(servers, Comparator.comparing(id -> damages.getOrDefault(id, 0)));
  }

  /** Returns whether the server would still repair another damage. */
  private boolean countDamage(int server) {
    return damages.merge(server, 1, Integer::sum) <= 3;
  }

  private Path groups(int server) {
    return cluster.dataDirectory(server).resolve("groups");
  }

  /** Flips a bit in the first half of each file, where no crash leaves a torn record. */
  private void flipBits(int server, String pattern, Random random) throws IOException {
    for (Path path : DirectoryTrees.files(groups(server)).keySet()) {
      if (groups(server).relativize(path).toString().matches(pattern)) {
        try (RandomAccessFile file = new RandomAccessFile(path.toFile(), "rw")) {
          if (file.length() > 1) {
            long offset = random.nextLong(file.length() / 2);
            log("flipping a bit of " + path + " at " + offset);
            file.seek(offset);
            int value = file.read();
            file.seek(offset);
            file.write(value ^ 1);
          }
        } catch (IOException e) {
          assertThat(path).as("a file that a compaction has deleted: %s", e).doesNotExist();
        }
      }
    }
  }

  private void killWorker(Random random) throws IOException {
    job.tolerateErrorsDuring(mounts.get(random.nextInt(mounts.size()))::killWorker);
  }

  private void killMount(Random random) throws IOException {
    Mount mount = mounts.get(random.nextInt(mounts.size()));
    job.tolerateErrorsDuring(
        () -> {
          mount.kill();
          mount.mount();
        });
  }

  private void killCacheAndStore() {
    memcached.kill();
    cluster.s3().kill();
    memcached.restart();
    cluster.startS3();
  }

  /** Checks the file system through a new mount, and returns a description of its files. */
  private String verify(Cluster owner, List<Integer> steps) {
    owner.fsck("train").ok();
    owner.run(List.of("quota", "check", "train")).ok();
    Mount mount = owner.mount("train");
    assertThat(Shell.bash(mount.root(), EXCEED_QUOTA)).contains("Disk quota exceeded");
    job.check("verify", mount.path(CombinedJob.TREE), steps);
    snapshots.forEach(
        (name, before) -> job.check("snapshot", mount.path("job.snapshots/" + name), before));
    String description = Shell.bash(mount.root(), DESCRIBE);
    mount.unmount();
    return description;
  }

  private void recover(Cluster successor) {
    Stream<String> bucket =
        Stream.of(
            "s3://" + Cluster.BUCKET,
            "train",
            "--force",
            "--endpoint=" + cluster.endpoint(),
            "--access-key=" + Cluster.ACCESS_KEY,
            "--secret-key=" + Cluster.SECRET_KEY);
    successor.run(Stream.concat(Stream.of("recover"), bucket).toList()).ok();
  }
}
