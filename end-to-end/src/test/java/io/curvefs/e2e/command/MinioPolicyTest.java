package io.curvefs.e2e.command;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.CondaPackage;
import io.curvefs.e2e.fixture.Manual;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.ThirdPartyS3Server;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/** The manual's policies on a store that enforces them. */
@Tag("long")
@Timeout(900)
class MinioPolicyTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final String BUCKET = "train-data";
  private static final String SECRET = "secret-of-the-test";

  private final String mc = new CondaPackage("mc", "minio-client").findOrInstall();

  @TempDir Path directory;
  private String endpoint;

  private Shell.Result mc(String user, String secret, Object... arguments) {
    String alias = endpoint.replace("://", "://" + user + ":" + secret + "@");
    List<String> environment = List.of("env", "HOME=" + directory, "MC_HOST_s3=" + alias);
    return Shell.run(line(environment, mc, line(arguments)).toArray());
  }

  private Shell.Result asRoot(Object... arguments) {
    return mc(ThirdPartyS3Server.ACCESS_KEY, ThirdPartyS3Server.SECRET_KEY, arguments);
  }

  /** Returns the only policy of the manual that contains the text. */
  private static String policy(String text) {
    List<String> policies =
        Pattern.compile("(?s)```json\n(.*?)```")
            .matcher(Manual.read("docs/operating/s3.md"))
            .results()
            .map(block -> block.group(1))
            .filter(block -> block.contains(text))
            .toList();
    assertThat(policies).hasSize(1);
    return policies.get(0);
  }

  private void addUser(String name, String policy) throws IOException {
    Path file = Files.writeString(directory.resolve(name + ".json"), policy);
    asRoot("admin", "user", "add", "s3", name, SECRET).ok();
    asRoot("admin", "policy", "create", "s3", name, file).ok();
    asRoot("admin", "policy", "attach", "s3", name, "--user", name).ok();
  }

  private String create(Cluster cluster, String name) {
    List<String> bucket = List.of("--bucket", BUCKET, "--endpoint", endpoint);
    cluster.fs(line("create", name, bucket, keys("whole-bucket")).toArray()).ok();
    String info = cluster.fs("info", name, "--json").ok().out();
    return JsonMapper.shared().readTree(info).get("uuid").asString();
  }

  private static List<String> keys(String user) {
    return List.of("--access-key", user, "--secret-key", SECRET);
  }

  private static Shell.Result setReadOnlyKeys(Cluster cluster, String user) {
    return cluster.fs(
        "set", "train", "--read-only-access-key", user, "--read-only-secret-key", SECRET);
  }

  @Test
  void the_policy_for_one_prefix_allows_all_work_and_reaches_no_other_file_system()
      throws IOException {
    try (ThirdPartyS3Server minio =
            new ThirdPartyS3Server(ThirdPartyS3Server.Product.MINIO, directory);
        Cluster cluster = new Cluster(1)) {
      endpoint = minio.endpoint();
      Await.until("a bucket", TIMEOUT, () -> asRoot("mb", "s3/" + BUCKET).exit() == 0);
      addUser("whole-bucket", policy("train-data/*"));
      String uuid = create(cluster, "train");
      String other = create(cluster, "other");
      assertThat(cluster.members("token", "create", "--fs=train").oneLineError())
          .contains("can read the objects of file system 'other'");

      String narrow = policy("UUID/*").replace("UUID", uuid);
      addUser("writer", narrow);
      addUser("second-writer", narrow);
      addUser("reader", narrow.replace(", \"s3:PutObject\", \"s3:DeleteObject\"", ""));
      cluster.fs(line("set", "train", keys("writer")).toArray()).ok();
      assertThat(setReadOnlyKeys(cluster, "second-writer").oneLineError()).contains("can write");
      setReadOnlyKeys(cluster, "reader").ok();
      Path writer = directory.resolve("writer");
      Path reader = directory.resolve("reader");
      cluster.members("token", "create", "--fs=train", "--output", writer).ok();
      cluster.members("token", "create", "--fs=train", "--read-only", "--output", reader).ok();
      create(cluster, "third");

      String marker = "s3/" + BUCKET + "/" + other + "/curvefs.json";
      mc("whole-bucket", SECRET, "cat", marker).ok();
      for (Object[] request :
          List.of(
              new Object[] {"cat", marker},
              new Object[] {"rm", marker},
              new Object[] {"cp", reader, marker},
              new Object[] {"ls", "s3/" + BUCKET + "/" + other + "/"})) {
        assertThat(mc("writer", SECRET, request).exit()).as("%s", request[0]).isNotZero();
      }

      Mount writing =
          cluster.mount(
              "train",
              "token_file=" + writer,
              "writeback",
              "writeback_dir=" + directory.resolve("journal"));
      Shell.bash(
          writing.root(), "seq 2000000 > large; echo small > small; seq 99999 > old; rm old");
      writing.unmount();
      Mount reading = cluster.mount("train", "ro", "cache_size=0", "token_file=" + reader);
      Shell.bash(reading.root(), "seq 2000000 | cmp - large; grep small small");
      reading.unmount();
      cluster.fs("backup", "train").ok();
      cluster.fsck("train", "--read", "--token-file", reader).ok();
      cluster.run(List.of("gc", "train", "--delete", "--age=1s", "--force")).ok();
      String url = "s3://" + BUCKET + "/" + uuid;
      cluster
          .run(line("recover", url, "train", "--dry-run", "--endpoint", endpoint, keys("writer")))
          .ok();

      cluster.fs("delete", "train", "--yes").ok();
      Await.until(
          "the deletion of the objects",
          TIMEOUT,
          () -> !asRoot("ls", "s3/" + BUCKET).ok().out().contains(uuid));
    }
  }
}
