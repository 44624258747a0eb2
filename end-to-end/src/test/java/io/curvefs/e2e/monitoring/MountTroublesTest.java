package io.curvefs.e2e.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.objectstore.testing.HttpFaultProxy;
import io.curvefs.objectstore.testing.HttpFaultProxy.Fault;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.runtime.io.LocalHostName;
import io.curvefs.space.device.testing.NbdServer;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Crosses the causes of failed and stalled calls with {@code curvefs status}. */
@Timeout(900)
@Tag("extended")
class MountTroublesTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);
  private static final String DATA = "head -c 64K /dev/urandom > data";
  private static final String READ = "dd if=data of=/dev/null bs=64K iflag=direct";
  private static final String WRITE = "dd if=/dev/urandom of=new$$ bs=64K count=1 conv=fsync";

  /** A fault of the store, a program that meets it, and the cause and fix that the status names. */
  private record StoreCause(Fault fault, String program, String cause, String fix) {}

  /** The writes come last, because the mount keeps retrying their uploads. */
  private static final List<StoreCause> FAILURES =
      List.of(
          new StoreCause(Fault.UNKNOWN_KEY_403, READ, "InvalidAccessKeyId", "check"),
          new StoreCause(Fault.SKEWED_CLOCK_403, READ, "RequestTimeTooSkewed", "set the clock"),
          new StoreCause(Fault.NO_SUCH_BUCKET_404, READ, "does not exist", "check its name"),
          new StoreCause(Fault.NO_SUCH_KEY_404, READ, "missing", "fsck"),
          new StoreCause(Fault.ARCHIVED_403, READ, "is archived", "restore it"),
          new StoreCause(Fault.FLIP_A_BIT, READ, "is damaged", "in transit"),
          new StoreCause(Fault.ERROR_500, READ, "InternalError", "overloaded or broken"),
          new StoreCause(Fault.SLOW_DOWN_503, READ, "SlowDown", "overloaded or broken"),
          new StoreCause(Fault.MISSING_MD5_400, READ, "InvalidRequest", "was rejected by"),
          new StoreCause(Fault.HANG, READ, "did not respond", "network"),
          new StoreCause(Fault.FULL_507, WRITE, "is full", "add capacity"),
          new StoreCause(Fault.OVER_QUOTA_403, WRITE, "over quota", "raise the quota"));

  private final List<AutoCloseable> resources = new ArrayList<>();
  private Cluster cluster;

  @BeforeEach
  void start() {
    cluster =
        new Cluster(
            1,
            List.of("--groups=1", "--session-lease-millis=8000", "--metadata-lease-millis=5000"));
  }

  @AfterEach
  void stop() throws Exception {
    try {
      for (AutoCloseable resource : resources) {
        resource.close();
      }
    } finally {
      cluster.close();
    }
  }

  @TestFactory
  Stream<DynamicTest> failed_calls() throws IOException {
    HttpFaultProxy store = createBehindProxy("train");
    Mount mount = cluster.unmounted("train", "s3_timeout=1", "cache_size=0");
    Mount other = cluster.unmounted("train");
    Mount.mountAll(mount, other);
    resources.add(() -> end(mount));
    Shell.bash(other.root(), DATA);
    return Stream.concat(
        Stream.of(
            dynamicTest(
                "mistakes_of_users_and_a_dead_mount_without_pending_data_are_no_problem",
                () -> makeMistakesAndKill(mount, other))),
        FAILURES.stream()
            .map(
                row ->
                    dynamicTest(
                        row.fault().name(),
                        () -> {
                          store.inject(row.fault(), HttpFaultProxy.ALWAYS);
                          assertThat(Shell.tryBash(mount.root(), row.program()).exit()).isNotZero();
                          awaitProblem(mount, "calls failed", row.cause(), row.fix());
                        })));
  }

  private void makeMistakesAndKill(Mount mount, Mount other) {
    Shell.bash(mount.root(), "mkdir -p full tree/branch; touch script");
    cluster.run(List.of("quota", "set", "train", "/full", "--inodes", "1")).ok();
    for (String mistake :
        List.of(
            "cat absent",
            "mkdir tree",
            "rmdir tree",
            "./script",
            "touch " + "x".repeat(300),
            "truncate -s 7E script",
            "setfattr -n curvefs.warmup.op -v nonsense script",
            "flock script flock -n script true",
            "for n in $(seq 600); do touch full/$n || exit 1; sleep 0.1; done")) {
      assertThat(Shell.tryBash(mount.root(), mistake).exit()).as(mistake).isNotZero();
    }
    end(other);

    // The other mount's session expires only after several heartbeats of the first.
    JsonNode status =
        awaitStatus(
            one -> !one.path("vanished_mounts").isEmpty() && one.get("healthy").asBoolean());
    assertThat(status.get("troubles")).isEmpty();
    assertThat(status.get("notes").toString())
        .contains(place(other) + " (")
        .doesNotContain(place(mount));
  }

  @Test
  void an_expired_token_is_a_problem_until_it_is_revoked() throws IOException {
    createBehindProxy("train");
    Path file = cluster.directory().resolve("token");
    cluster
        .run(
            List.of(
                "cluster",
                "token",
                "create",
                "--fs=train",
                "--share-keys",
                "--expires=25s",
                "--output=" + file))
        .ok();
    Mount mount = cluster.mount("train", "token_file=" + file);
    resources.add(() -> end(mount));

    awaitProblem(mount, "the token has expired", "put a new one");
    String token = Shell.bash(cluster.directory(), "grep -o 'curvefs1_[-_A-Za-z0-9]*' token");
    cluster.run(List.of("cluster", "token", "revoke", token.strip())).ok();

    assertThat(awaitStatus(one -> one.get("healthy").asBoolean()).get("notes").toString())
        .contains(place(mount));
  }

  @Test
  @Tag("long")
  void calls_that_wait_for_the_storage_or_the_metaservers_stall_but_not_those_that_wait_for_a_lock()
      throws Exception {
    HttpFaultProxy hanging = createBehindProxy("hanging");
    HttpFaultProxy throttling = createBehindProxy("throttling");
    HttpFaultProxy refusing = createBehindProxy("refusing");
    NbdServer server = NbdServer.nbdkitOnSocket(cluster.directory(), "memory", "1G");
    resources.add(server);
    NbdServer slow = NbdServer.nbdkitOnPort(cluster.directory(), "memory", "1G");
    resources.add(slow);
    cluster.createOnVolumes("volume", server.uri());
    // The timeout of a volume's requests grows with its quarantine.
    cluster.createOnVolumes("slow", slow.uri(), "--quarantine", "600");
    Mount frozen = cluster.unmounted("slow");
    Mount hung = cluster.unmounted("hanging");
    Mount throttled = cluster.unmounted("throttling");
    Mount journaled = cluster.unmounted("refusing", "writeback");
    Mount detached = cluster.unmounted("volume");
    Mount locked = cluster.unmounted("hanging");
    Mount.mountAll(hung, throttled, journaled, detached, frozen, locked);
    Stream.of(hung, throttled, journaled, detached, frozen, locked)
        .forEach(mount -> resources.add(() -> end(mount)));
    Shell.bash(journaled.root(), WRITE);
    journaled.awaitUploads();
    Shell.bash(locked.root(), "touch lock");
    for (int i = 0; i < 2; i++) {
      launch(locked, "exec flock -F lock sleep 900");
    }

    hanging.inject(Fault.HANG, HttpFaultProxy.ALWAYS);
    throttling.inject(Fault.SLOW_DOWN_503, HttpFaultProxy.ALWAYS);
    refusing.inject(Fault.UNKNOWN_KEY_403, HttpFaultProxy.ALWAYS);
    server.process().kill();
    slow.process().suspend();
    for (Mount mount : List.of(hung, throttled, journaled, detached, frozen)) {
      launch(mount, "exec " + WRITE);
    }

    awaitProblem(detached, "calls failed", "Check that the NBD server is running");
    awaitProblem(frozen, "calls stalled", slow.uri(), "check its server");
    awaitProblem(hung, "calls stalled", hanging.endpoint());
    awaitProblem(throttled, "calls stalled", "SlowDown");
    awaitProblem(journaled, "the object store is unusable", "InvalidAccessKeyId");
    assertThat(awaitStatus(any -> true).get("troubles").toString())
        .doesNotContain(locked.root().toString());

    cluster.metaserver(1).kill();
    launch(locked, "exec mkdir directory");
    Await.until("a long wait", TIMEOUT, () -> locked.log().contains("requests are still waiting"));
    cluster.startMetaserver(1);
    awaitProblem(locked, "calls stalled", "metaserver " + cluster.address(1), "firewall");
  }

  @Test
  @Tag("long")
  void a_refusing_import_source_and_a_hung_journal_disk_are_problems() throws IOException {
    MemoryS3Server source = MemoryS3Server.start();
    resources.add(source);
    source.bucket("datasets").put("set/data", "content");
    createBehindProxy("train");
    cluster
        .run(
            List.of(
                "source",
                "set",
                "train",
                "s3://datasets/",
                "--endpoint=" + source.endpoint(),
                "--access-key=a",
                "--secret-key=s"))
        .ok();
    Path disk = cluster.directory().resolve("disk");
    Shell.bash(
        cluster.directory(),
        "truncate -s 1G image; mkfs.ext4 -q image; mkdir disk; mount -o loop image disk");
    resources.add(() -> Shell.tryBash(cluster.directory(), "fsfreeze -u disk; umount -l disk"));
    Mount reader = cluster.mount("train");
    Mount writer = cluster.mount("train", "writeback", "writeback_dir=" + disk + "/journal");
    Stream.of(reader, writer).forEach(mount -> resources.add(() -> end(mount)));
    cluster.run(List.of("import", "s3://datasets/set/", reader.path("set").toString())).ok();

    source.beforeRequest(
        request -> {
          throw new S3ErrorResponse(403, "AccessDenied");
        });
    assertThat(Shell.tryBash(reader.path("set"), READ).exit()).isNotZero();
    Shell.bash(cluster.directory(), "fsfreeze -f disk");
    launch(writer, "exec " + WRITE);

    awaitProblem(reader, "calls failed", "datasets", "AccessDenied");
    awaitProblem(writer, "calls stalled", "a local disk");
  }

  private HttpFaultProxy createBehindProxy(String name) throws IOException {
    HttpFaultProxy store = new HttpFaultProxy(cluster.endpoint());
    resources.add(store);
    cluster
        .fs(
            "create",
            name,
            "--bucket=" + Cluster.BUCKET,
            "--endpoint=" + store.endpoint(),
            "--access-key=" + Cluster.ACCESS_KEY,
            "--secret-key=" + Cluster.SECRET_KEY,
            Cluster.NO_SMALL_WRITES)
        .ok();
    return store;
  }

  private void launch(Mount mount, String script) throws IOException {
    Process program =
        new ProcessBuilder("bash", "-c", "cd " + mount.root() + "; " + script).start();
    resources.add(program::destroyForcibly);
  }

  private static void end(Mount mount) {
    mount.kill();
    mount.forget();
  }

  private static String place(Mount mount) {
    return LocalHostName.get() + ":" + mount.root();
  }

  private void awaitProblem(Mount mount, String... texts) {
    JsonNode status =
        awaitStatus(
            one ->
                one.get("problems")
                    .valueStream()
                    .map(JsonNode::asString)
                    .anyMatch(
                        line ->
                            line.contains(place(mount))
                                && Stream.of(texts).allMatch(line::contains)));
    assertThat(status.get("healthy").asBoolean()).isFalse();
  }

  private JsonNode awaitStatus(Predicate<JsonNode> isExpected) {
    AtomicReference<JsonNode> latest = new AtomicReference<>();
    try {
      Await.until(
          "the expected status",
          TIMEOUT,
          () -> {
            Shell.Result result = cluster.run(List.of("status", "--json"));
            latest.set(JsonMapper.shared().readTree(result.out()));
            assertThat(result.exit()).isEqualTo(latest.get().get("healthy").asBoolean() ? 0 : 1);
            return isExpected.test(latest.get());
          });
    } catch (AssertionError e) {
      throw new AssertionError("the last status was " + latest.get(), e);
    }
    return latest.get();
  }
}
