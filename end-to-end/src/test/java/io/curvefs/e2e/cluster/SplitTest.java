package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.GroupBalance;
import io.curvefs.runtime.io.DirectoryTrees;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Raft groups are split under a job on two mounts, which notices nothing but a short delay. */
@Timeout(1800)
@Tag("extended")
class SplitTest {
  private static final Duration SOON = Duration.ofMinutes(3);

  /**
   * Keeps a lock and an unlinked file in each of 24 directories. Meanwhile it reads the data set,
   * appends to a log that both mounts share, and moves new files between directories.
   */
  private static final String JOB =
      """
      import fcntl, os, random, threading, time
      from concurrent.futures import ThreadPoolExecutor
      longest, failures, rounds, done = (0, ''), [], [0], threading.Event()
      def timed(call, *arguments):
          global longest
          begun = time.monotonic()
          result = call(*arguments)
          longest = max(longest, (time.monotonic() - begun, f'{call.__name__} at {time.strftime("%T")}'))
          return result
      def read(path):
          file = timed(os.open, path, os.O_RDONLY)
          data = timed(os.read, file, 1 << 20)
          timed(os.close, file)
          return data
      def write(path, data, flags):
          file = timed(os.open, path, os.O_WRONLY | os.O_CREAT | flags)
          timed(os.write, file, data)
          timed(os.close, file)
      def fill(root, directories, files):
          def fill_one(d):
              os.makedirs(f'{root}/data/{d}', exist_ok=True)
              for f in range(files):
                  write(f'{root}/data/{d}/{f}', b'%d/%d' % (d, f), os.O_EXCL)
          with ThreadPoolExecutor(32) as pool:
              list(pool.map(fill_one, range(directories)))
          for d in range(24):
              os.makedirs(f'{root}/work/{d}')
      def work(name, directories, files):
          choice = random.Random(name)
          try:
              while not done.wait(0.02):
                  d, f, n = choice.randrange(directories), choice.randrange(files), rounds[0]
                  assert read(f'data/{d}/{f}') == b'%d/%d' % (d, f)
                  new, moved = f'work/{n % 24}/{name}-new', f'work/{(n + 7) % 24}/{name}-{n}'
                  write(new, moved.encode(), os.O_EXCL)
                  timed(os.rename, new, moved)
                  assert read(moved) == moved.encode()
                  write(f'work/{n % 24}/log', f'{name} {n}\\n'.encode(), os.O_APPEND)
                  rounds[0] += 1
          except Exception as failure:
              failures.append(repr(failure))
      def start(root, name, directories, files):
          global unlinked, locks, worker, longest
          os.chdir(root)
          unlinked, locks = [], []
          for d in range(24):
              unlinked.append(os.open(f'work/{d}/{name}-unlinked', os.O_RDWR | os.O_CREAT))
              os.write(unlinked[d], bytes([d]) * 200_000)
              os.fsync(unlinked[d])
              os.unlink(f'work/{d}/{name}-unlinked')
              locks.append(os.open(f'work/{d}/{name}-lock', os.O_RDWR | os.O_CREAT))
              fcntl.flock(locks[d], fcntl.LOCK_EX)
          longest = (0, '')
          worker = threading.Thread(target=work, args=(name, directories, files))
          worker.start()
      def await_rounds():
          until = rounds[0] + 48
          while rounds[0] < until and not failures:
              time.sleep(0.05)
          assert not failures, failures
      def stop():
          await_rounds()
          done.set()
          worker.join()
          assert not failures, failures
          return round(longest[0] * 1000)
      def is_locked(path):
          with open(path) as file:
              try:
                  fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
              except BlockingIOError:
                  return True
          return False
      def verify(other, other_rounds):
          for d in range(24):
              os.posix_fadvise(unlinked[d], 0, 0, os.POSIX_FADV_DONTNEED)
              os.pwrite(unlinked[d], b'!', 200_000)
              os.fsync(unlinked[d])
              assert os.pread(unlinked[d], 1 << 20, 0) == bytes([d]) * 200_000 + b'!', d
              assert is_locked(f'work/{d}/{other}-lock'), d
              lines = [line for line in read(f'work/{d}/log').decode().splitlines() if line.startswith(other)]
              assert lines == [f'{other} {n}' for n in range(d, other_rounds, 24)], (d, lines)
          for n in range(other_rounds):
              moved = f'work/{(n + 7) % 24}/{other}-{n}'
              assert read(moved) == moved.encode(), moved
      """;

  /** Verifies the data set, and prints the number of its files. */
  private static final String COUNT =
      """
      cd data; find . -type f -printf '%P\\n' | xargs -P 16 -n 500 python3 -ISc '
      import sys
      assert all(open(name).read() == name for name in sys.argv[1:])
      print(len(sys.argv) - 1)' | awk '{ sum += $1 } END { print sum }'
      """;

  @FunctionalInterface
  private interface Step {
    void run() throws Exception;
  }

  @Test
  @Tag("long")
  void a_job_keeps_its_data_locks_and_unlinked_files() throws Exception {
    try (Cluster cluster = new Cluster(1)) {
      var unused =
          underJob(
              cluster,
              20,
              5,
              () -> {
                for (int group : List.of(1, 2, 3, 5)) {
                  cluster.balance("split", group).ok();
                }
              });

      assertThat(balance(cluster).getGroupsList())
          .map(GroupBalance::getGroup)
          .containsExactly(0, 4, 6, 7, 8, 9, 10, 11);
      Path retired = cluster.dataDirectory(1).resolve("groups/5");
      Await.until("the deletion of the retired group", SOON, () -> !Files.exists(retired));
      cluster.metaserver(1).kill();
      assertRebuildsWithoutTheLog(cluster);
      cluster.startMetaserver(1);
      checkAndRemoveEverything(cluster, 20 * 5);
    }
  }

  /** The deleted parents must not be needed, even if the log with the splits' commits is lost. */
  private static void assertRebuildsWithoutTheLog(Cluster cluster) {
    Shell.bash(cluster.directory(), "cp -a metaserver-1 damaged; rm -r damaged/groups/log");
    Path data = cluster.directory().resolve("damaged");
    InProcessCommand.curvefs("cluster", "rebuild", "--data-dir", data, "--dry-run").ok();
  }

  /** The delays are only printed, because they depend on the machine. */
  @Test
  @Tag("long")
  void two_more_servers_take_their_share_of_the_existing_files() throws Exception {
    try (Cluster cluster = new Cluster(3)) {
      int longestMillis =
          underJob(
              cluster,
              200,
              250,
              () -> {
                cluster.join();
                cluster.join();
                System.out.println(cluster.balance("plan").ok().out());
                cluster.balanceAndWait();
              });

      System.out.println(cluster.balance("status").ok().out());
      Map<Integer, Integer> stored = new TreeMap<>();
      Map<Integer, Integer> led = new TreeMap<>();
      countDirectories(cluster, stored, led);
      System.out.printf(
          "longest call: %d ms; directories stored: %s, led: %s%n", longestMillis, stored, led);
      assertThat(Collections.max(stored.values())).isLessThanOrEqualTo((int) (1.3 * 3 * 200 / 5));
      assertThat(Collections.max(led.values())).isLessThanOrEqualTo((int) (1.5 * 200 / 5));
      checkAndRemoveEverything(cluster, 200 * 250);
    }
  }

  /** Changes a cluster while the job runs, and returns the milliseconds of its longest call. */
  private static int underJob(Cluster cluster, int directories, int files, Step change)
      throws Exception {
    cluster.createFileSystem(Storage.BUCKET, "train", "--backup-interval=off");
    cluster.run(List.of("quota", "set", "train", "/", "--bytes", "1T")).ok();
    Mount one = cluster.unmounted("train");
    Mount two = cluster.unmounted("train");
    Mount.mountAll(one, two);
    int longestMillis;
    try (Python first = new Python(JOB);
        Python second = new Python(JOB)) {
      first.begin(
          "filler = threading.Thread(target=fill, args=('%s', %d, %d)); filler.start()"
              .formatted(one.root(), directories, files));
      assertThat(first.answer()).isEqualTo("ok");
      Await.until(
          "the data set",
          Duration.ofMinutes(15),
          () -> first.ask("filler.join(1) or filler.is_alive()").equals("False"));
      backUp(cluster, "before");
      first.run("start('%s', 'one', %d, %d)".formatted(one.root(), directories, files));
      second.run("start('%s', 'two', %d, %d)".formatted(two.root(), directories, files));

      change.run();

      longestMillis =
          Math.max(Integer.parseInt(first.ask("stop()")), Integer.parseInt(second.ask("stop()")));
      System.out.println("longest calls: " + first.ask("longest") + second.ask("longest"));
      one.dropCaches();
      two.dropCaches();
      first.run("verify('two', %s)".formatted(second.ask("rounds[0]")));
      second.run("verify('one', %s)".formatted(first.ask("rounds[0]")));
    }
    Mount.unmountAll(one, two);
    return longestMillis;
  }

  /**
   * Counts the data set's directories, each of which is in one group with its files, by the servers
   * that store them and that lead them. The job uses all of them equally.
   */
  private static void countDirectories(
      Cluster cluster, Map<Integer, Integer> stored, Map<Integer, Integer> led) throws IOException {
    CoordinateRequest.Builder get =
        CoordinateRequest.newBuilder()
            .setGetRouting(GetRouting.newBuilder().setFileSystem("train"));
    List<Integer> groups;
    try (AdminClient client = connect(cluster)) {
      groups =
          client.callCoordinator(get, SOON).getRouting().getFileSystem().getPartitionGroupsList();
    }
    Mount mount = cluster.mount("train");
    List<String> inodes = Shell.bash(mount.root(), "stat -c %i data/*/0").lines().toList();
    mount.unmount();
    for (GroupBalance group : balance(cluster).getGroupsList()) {
      for (String inode : inodes) {
        if (groups.get(new InodeId(Long.parseLong(inode)).partition()) == group.getGroup()) {
          group.getServersList().forEach(server -> stored.merge(server, 1, Integer::sum));
          led.merge(group.getLeader(), 1, Integer::sum);
        }
      }
    }
  }

  private static void checkAndRemoveEverything(Cluster cluster, int files) throws Exception {
    cluster.fsck("train").ok();
    cluster.run(List.of("quota", "check", "train", "/")).ok();
    cluster.members("check").ok();
    backUp(cluster, "after");
    for (String backup : List.of("before", "after")) {
      checkRestored(cluster, backup, files);
    }

    assertThat(dataObjects(cluster)).isPositive();
    Mount mount = cluster.mount("train");
    Shell.run(Checkout.CURVEFS, "remove", mount.path("data"), mount.path("work")).ok();
    cluster.fs("release-held", "train").ok();
    Await.until("the deletion of all objects", SOON, () -> dataObjects(cluster) == 0);
    mount.unmount();
  }

  private static long dataObjects(Cluster cluster) {
    return cluster.objects().stream().filter(path -> path.toString().contains("/data/")).count();
  }

  private static void backUp(Cluster cluster, String name) {
    Path file = cluster.directory().resolve(name + ".backup");
    InProcessCommand.curvefs("backup", file, "--meta", cluster.addresses()).ok();
  }

  /** Restores a backup on a server of its own, which reads the original's bucket. */
  private static void checkRestored(Cluster cluster, String name, int files) {
    Path data = cluster.directory().resolve(name);
    Path file = cluster.directory().resolve(name + ".backup");
    InProcessCommand.curvefs("restore", file, "--data-dir", data).ok();
    try (Cluster restored = new Cluster(data)) {
      Mount mount = restored.mount("train", "ro");
      assertThat(Shell.bash(mount.root(), COUNT).strip()).isEqualTo(Integer.toString(files));
      mount.unmount();
    }
  }

  private static AdminClient connect(Cluster cluster) throws IOException {
    return new AdminClient(Stream.of(cluster.addresses().split(",")).map(HostPort::parse).toList());
  }

  private static BalanceReply balance(Cluster cluster) throws IOException {
    BalanceRequest.Builder show = BalanceRequest.newBuilder().setKind(BalanceRequest.Kind.SHOW);
    try (AdminClient client = connect(cluster)) {
      return client
          .callCoordinator(CoordinateRequest.newBuilder().setBalance(show), SOON)
          .getBalance();
    }
  }

  @Test
  void a_waiting_call_continues_after_the_restore_of_a_backup_from_before_the_splits()
      throws Exception {
    try (Cluster cluster = new Cluster(1);
        Python job = new Python("")) {
      cluster.createFileSystem(Storage.BUCKET, "train", "--backup-interval=off");
      Mount mount = cluster.mount("train");
      Files.writeString(mount.path("kept"), "kept");
      backUp(cluster, "before");
      cluster.balance("split", 1).ok();
      Files.writeString(mount.path("undone"), "undone");
      cluster.metaserver(1).stop();

      job.begin("open('%s', 'r+').read()".formatted(mount.path("kept")));
      DirectoryTrees.remove(cluster.dataDirectory(1));
      Path backup = cluster.directory().resolve("before.backup");
      InProcessCommand.curvefs("restore", backup, "--data-dir", cluster.dataDirectory(1)).ok();
      cluster.startMetaserver(1);

      assertThat(job.answer()).contains("kept");
      Files.writeString(mount.path("new"), "new");
      assertThat(mount.root().toFile().list()).containsExactlyInAnyOrder("kept", "new");
    }
  }
}
