package io.curvefs.e2e.cluster;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * No step gives a token keys that allow more than the token does. In the store, an access key
 * reaches the buckets that it names, as in {@code one+two}, and with {@code +ro} it only reads.
 * Each test has its own buckets, which are named like their file systems.
 */
@Timeout(300)
@Tag("extended")
class StorageKeysTest {
  private static final String SHARE = "--share-keys";
  private static final String SECRET = "secret-of-the-test";

  /** Buckets that reject every request, but do not deny it. */
  private static final Set<String> broken = ConcurrentHashMap.newKeySet();

  /** Access keys whose policy was changed to allow writes. */
  private static final Set<String> widened = ConcurrentHashMap.newKeySet();

  private static MemoryS3Server s3;
  private static Cluster cluster;

  @TempDir Path directory;

  @BeforeAll
  static void start() throws IOException {
    s3 = MemoryS3Server.start();
    s3.beforeRequest(StorageKeysTest::authorize);
    cluster = new Cluster(1, List.of("--groups", "1"));
  }

  @AfterEach
  void repair() {
    broken.clear();
    widened.clear();
  }

  @AfterAll
  static void stop() {
    cluster.close();
    s3.close();
  }

  private static void authorize(LoggedS3Request request) {
    if (broken.contains(request.bucket())) {
      throw new S3ErrorResponse(400, "InvalidRequest");
    }
    List<String> rights = List.of(request.accessKey().split("[+]", -1));
    boolean isReadOnly = rights.contains("ro") && !widened.contains(request.accessKey());
    if (!rights.contains(request.bucket()) || (isReadOnly && request.isWrite())) {
      throw new S3ErrorResponse(403, "AccessDenied");
    }
  }

  private static Shell.Result run(Object... command) {
    return cluster.run(line(command));
  }

  private static List<String> keys(String access) {
    return List.of("--access-key=" + access, "--secret-key=" + SECRET);
  }

  private static List<String> readOnlyKeys(String access) {
    return List.of("--read-only-access-key=" + access, "--read-only-secret-key=" + SECRET);
  }

  private static Shell.Result create(String name, String access, Object... more) {
    s3.bucket(name);
    List<String> bucket = List.of("--bucket", name, "--endpoint", s3.endpoint());
    return run("fs", "create", name, bucket, keys(access), "--backup-interval=off", line(more));
  }

  private static Shell.Result token(Object... options) {
    return run("cluster", "token", "create", line(options));
  }

  private static Shell.Result source(String name, String bucket, String access, Object... more) {
    s3.bucket(bucket).put("file", "content");
    return run("source", "set", name, "s3://" + bucket + "/", keys(access), line(more));
  }

  private String saved(Shell.Result token) throws IOException {
    Path file = Files.createTempFile(directory, "token", "");
    return Files.writeString(file, token.ok().out()).toString();
  }

  @Test
  void a_read_only_token_needs_keys_that_the_store_does_not_let_write() {
    create("aaa", "aaa").ok();
    assertThat(token("--fs=aaa", "--read-only").oneLineError())
        .contains("no read-only keys", "'curvefs fs set aaa --read-only-access-key KEY'");

    assertThat(run("fs", "set", "aaa", readOnlyKeys("aaa+rw"), SHARE).oneLineError())
        .contains("the read-only keys of 'aaa' can write to the bucket of 'aaa'");
    assertThat(s3.bucket("aaa").keys()).hasSize(1);
    assertThat(create("bbb", "bbb", readOnlyKeys("bbb+rw")).oneLineError()).contains("can write");
    assertThat(s3.bucket("bbb").keys()).isEmpty();

    run("fs", "set", "aaa", readOnlyKeys("aaa+ro")).ok();
    broken.add("aaa");
    assertThat(token("--fs=aaa", "--read-only", SHARE).oneLineError()).contains("cannot test");
    broken.clear();
    token("--fs=aaa", "--read-only").ok();
    assertThat(run("fs", "set", "aaa", "--no-read-only-keys").oneLineError())
        .contains("would stop working", "'curvefs cluster token revoke ");
  }

  @Test
  void a_token_for_monitoring_works_without_keys_and_cannot_mount() throws IOException {
    create("ccc", "ccc").ok();
    String token = saved(token("--read-only"));

    for (String command : List.of("status", "cluster", "clients", "fs list", "fs info ccc")) {
      Shell.Result result = run(List.of(command.split(" ")), "--token-file", token).ok();
      assertThat(result.err()).as(command).isEmpty();
    }
    assertThat(run("dump", "ccc", directory.resolve("dump"), "--token-file", token).oneLineError())
        .contains("'ccc' has no read-only keys");
    Mount mount = cluster.unmounted("ccc", "ro", "token_file=" + token);
    assertThat(mount.tryMount().oneLineError()).contains("'ccc' has no read-only keys");
  }

  @Test
  void a_token_for_the_whole_cluster_is_refused_while_stored_read_only_keys_can_write() {
    create("nnn", "nnn", readOnlyKeys("nnn+ro")).ok();
    widened.add("nnn+ro");

    assertThat(token("--read-only", SHARE).oneLineError())
        .contains("the read-only keys of 'nnn' can write")
        .contains("'curvefs fs set nnn --read-only-access-key KEY'");
    token("--admin").ok();
  }

  @Test
  void a_mount_keeps_its_session_but_not_its_rights_when_a_valid_token_is_replaced()
      throws IOException {
    create("ooo", "ooo", readOnlyKeys("ooo+ro")).ok();
    String file = saved(token("--fs=ooo"));
    Mount mount = cluster.mount("ooo", "ro", "token_file=" + file);
    JsonNode session = onlyClientOf("ooo").get("session");
    String next = token("--read-only").ok().out().strip();

    Files.writeString(Path.of(file), next);
    Shell.run(Checkout.CURVEFS, "upgrade", mount.root()).ok();

    assertThat(onlyClientOf("ooo").get("session")).isNotNull().isEqualTo(session);
    assertThat(onlyClientOf("ooo").toString())
        .contains(AccessToken.idText(AccessToken.parse(next).grant().getId()));
    assertThat(run("cluster", "check-upgrade").out()).doesNotContain("opened its session");
    assertThat(source("ooo", "set", "set+ro").oneLineError())
        .as("the new token would be refused")
        .contains("would stop working");
    mount.unmount();
  }

  private static JsonNode onlyClientOf(String fileSystem) {
    JsonNode clients =
        JsonMapper.shared().readTree(run("clients", fileSystem, "--json").ok().out());
    assertThat(clients).hasSize(1);
    return clients.get(0);
  }

  @Test
  void the_upgrade_check_lists_a_mount_that_no_longer_has_the_token_of_its_session()
      throws IOException {
    create("ppp", "ppp", readOnlyKeys("ppp+ro")).ok();
    String first = token("--fs=ppp", "--read-only").ok().out();
    String second = token("--fs=ppp", "--read-only").ok().out();
    OpenSessionRequest.Builder open =
        OpenSessionRequest.newBuilder()
            .setFileSystem("ppp")
            .setSession(Session.newBuilder().setReadOnly(true).setMountPoint("/mnt/ppp"));
    int session = call(CoordinateRequest.newBuilder().setOpenSession(open), first).getSession();
    CoordinateRequest.Builder request =
        CoordinateRequest.newBuilder()
            .setHeartbeat(HeartbeatRequest.newBuilder().setSession(session));

    call(request, first + second);
    call(request, second);

    assertThat(run("cluster", "check-upgrade").out())
        .containsPattern("mount .*/mnt/ppp: .* opened its session");
    call(request.setCloseSession(CloseSessionRequest.newBuilder().setSession(session)), second);
  }

  private static CoordinateReply call(CoordinateRequest.Builder request, String tokens)
      throws IOException {
    try (AdminClient client =
        new AdminClient(
            List.of(HostPort.parse(cluster.address(1))),
            ClientCredentials.of(new TokenSource.TextSource(tokens, "the test"), "ppp"))) {
      return client.callCoordinator(request);
    }
  }

  @Test
  void a_read_only_token_gets_no_keys_of_a_source_or_replica_that_can_write() {
    create("ddd", "ddd", readOnlyKeys("ddd+ro")).ok();
    source("ddd", "set", "set").ok();
    assertThat(token("--fs=ddd", "--read-only", SHARE).oneLineError())
        .contains("can write to bucket set", "'curvefs source set ddd s3://set/ --access-key KEY'");
    assertThat(s3.bucket("set").keys()).containsExactly("file");

    source("ddd", "set", "set+ro").ok();
    token("--fs=ddd", "--read-only").ok();

    assertThat(source("ddd", "set", "set+ddd").oneLineError())
        .contains("can write to the bucket of 'ddd'");
    s3.bucket("copy");
    List<String> site =
        line(
            List.of("site", "add", "far", "--fs=ddd", "--replica=s3://copy", "--force"),
            "--replica-secret-key=" + SECRET);
    assertThat(run(site, "--replica-access-key=copy").oneLineError())
        .contains("can write to bucket copy");
    broken.add("copy");
    assertThat(run(site, "--replica-access-key=copy+ro").oneLineError())
        .contains("cannot test", SHARE);
    run(site, "--replica-access-key=copy+ro", SHARE).ok();
  }

  @Test
  void file_systems_may_share_keys_until_one_gets_a_token() {
    create("eee", "eee+fff").ok();
    create("fff", "eee+fff").ok();

    assertThat(token("--fs=eee").oneLineError())
        .contains("the keys of 'eee' can read the objects of file system 'fff'", SHARE)
        .contains("'curvefs fs set eee --access-key KEY'");
    token("--fs=eee", SHARE).ok();

    run("fs", "set", "eee", "--storage-class=STANDARD").ok(); // adds no access
    assertThat(token("--fs=eee").exit()).as("the option is not stored").isNotZero();
    run("fs", "set", "eee", keys("eee")).ok();
    broken.add("fff");
    assertThat(token("--fs=eee").oneLineError()).contains("cannot test", "'fff'");
    broken.clear();
    token("--fs=eee").ok();
  }

  @Test
  void no_later_step_lets_a_token_reach_another_file_system() throws IOException {
    create("ggg", "ggg+hhh+moved").ok();
    create("iii", "iii+moved").ok();
    String token = saved(token("--fs=ggg"));

    assertThat(create("hhh", "hhh").oneLineError()).contains("'ggg' can read", "'hhh'");
    assertThat(s3.bucket("hhh").keys()).isEmpty();
    assertThat(run("fs", "set", "ggg", keys("ggg+iii")).oneLineError()).contains("'iii'");
    assertThat(run("fs", "set", "ggg", readOnlyKeys("ggg+iii+ro")).oneLineError())
        .contains("'iii'");
    assertThat(source("ggg", "set", "set+iii+ro").oneLineError()).contains("'iii'");
    assertThat(source("ggg", "set", "set+iii+ro", SHARE, "--token-file", token).oneLineError())
        .contains("ask an admin")
        .doesNotContain("iii");
    source("ggg", "set", "set+ro", "--token-file", token).ok();

    for (String key : s3.bucket("iii").keys()) {
      s3.bucket("moved").put(key, new byte[] {1});
    }
    assertThat(run("fs", "set", "iii", "--bucket=moved").oneLineError())
        .contains("'ggg' can read", "'iii'");
    run("fs", "set", "iii", "--bucket=moved", SHARE).ok();
  }

  @Test
  void a_load_and_a_recovery_are_refused_before_they_take_the_objects() {
    create("jjj", "jjj+kkk").ok();
    create("kkk", "kkk").ok();
    run("fs", "backup", "kkk").ok();
    Path dump = directory.resolve("dump");
    run("dump", "kkk", dump, "--release").ok();
    assertThat(token("--fs=jjj").oneLineError()).as("the objects remain").contains("'kkk'");
    run("fs", "delete", "kkk", "--yes").ok();
    token("--fs=jjj").ok();

    List<String> recover = line("recover", "s3://kkk", "kkk", "--endpoint", s3.endpoint());
    assertThat(run(recover, keys("kkk"), "--force").err()).contains("'jjj' can read", SHARE);
    assertThat(run("load", "kkk", dump, keys("kkk")).err()).contains("'jjj' can read", SHARE);
    run("load", "kkk", dump, keys("kkk"), SHARE).ok();
  }

  @Test
  void the_upgrade_check_lists_exposed_files_and_keys_that_allow_too_much() throws IOException {
    create("lll", "lll+mmm", readOnlyKeys("lll+ro")).ok();
    create("mmm", "mmm").ok();
    String token = saved(token("--fs=lll", "--note=shares", SHARE));
    token("--fs=mmm", "--note=isolated").ok();
    create("twin", "lll+mmm+twin", SHARE).ok();
    run("fs", "set", "lll", keys("lll+mmm+twin"), SHARE).ok();
    token("--fs=twin", SHARE).ok();
    token("--read-only", "--note=monitoring").ok();
    widened.add("lll+ro");
    Path exposed = Files.createDirectory(directory.resolve("curvefs")).resolve("tokens");
    Files.writeString(exposed, token("--admin").ok().out());
    Shell.bash(directory, "chmod 755 . curvefs; chmod 644 curvefs/tokens");

    Shell.Result result =
        Shell.run(
            "env",
            "XDG_CONFIG_HOME=" + directory,
            Checkout.CURVEFS,
            "cluster",
            "check-upgrade",
            "--json",
            "--meta=" + cluster.addresses());

    assertThat(result.exit()).as(result.err()).isEqualTo(1);
    JsonNode report = JsonMapper.shared().readTree(result.out());
    assertThat(report.get("refused")).singleElement().asString().contains("chmod 600 " + exposed);
    assertThat(report.get("unsafe").toString())
        .contains("the read-only keys of 'lll' can write", "shares")
        .contains("the keys of 'lll' can read the objects of file system 'mmm'")
        .contains("the keys of 'twin' can read the objects of file system 'mmm'")
        .doesNotContain("isolated", SECRET);
    assertThat(report.get("notes").toString())
        .contains("monitoring", "'mmm' has no read-only keys");
    assertThat(run("cluster", "check-upgrade", "--token-file", token).oneLineError())
        .contains("permission denied");
    assertThat(run("fs", "set", "lll", readOnlyKeys("lll+ro")).oneLineError())
        .as("unchanged keys are tested again")
        .contains("can write");
  }

  @Test
  @Tag("long")
  void authentication_is_not_enabled_while_a_mount_would_get_an_unsafe_token() {
    try (Cluster open = new Cluster(1, List.of("--no-auth", "--groups", "1"))) {
      for (String name : List.of("one", "two")) {
        open.createFileSystem(Storage.BUCKET, name, "--no-auth");
      }
      Mount mount = open.mount("one", "ro", "noauth");
      assertThat(open.members("enable-auth", "--no-auth", SHARE).oneLineError())
          .contains("nothing was changed", "'one' has no read-only keys");
      mount.unmount();

      mount.mountWith("noauth");
      assertThat(open.members("check-upgrade", "--no-auth").out())
          .contains("Will be refused", "-o noauth");
      assertThat(open.members("enable-auth", "--no-auth").oneLineError()).contains("'two'", SHARE);
      open.members("enable-auth", "--no-auth", SHARE).ok();
      Shell.bash(mount.root(), "echo data > file");
    }
  }
}
