package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Daemon;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.mount.MockCredentialIssuer.Health;
import io.curvefs.e2e.mount.MockCredentialIssuer.Source;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import java.net.NetworkInterface;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Each row runs in a JVM without a terminal, in a network namespace that has only loopback. */
@Timeout(900)
@Tag("long")
class CredentialOutageTest {
  private static final Duration WAIT_MAX = Duration.ofMinutes(3);
  private static final int PORT = 22000;
  private static final String META = LocalClusterArguments.address(PORT);

  @TempDir Path directory;

  @ParameterizedTest
  @CsvSource({
    "PROCESS, HANGS",
    "IRSA, FAILS",
    "POD_IDENTITY, FAILS",
    "INSTANCE_ROLE, FAILS",
    "ASSUMED_ROLE, FAILS",
    "PROCESS, FAILS"
  })
  void a_mount_and_a_metaserver_keep_their_source_through_expiry_and_an_outage(
      Source source, Health outage) {
    Shell.inMountNamespace(
            """
        cd '%s' && exec env -i PATH="$PATH" JAVA_HOME='%2$s' HOME='%3$s' XDG_CONFIG_HOME='%3$s' AWS_REGION=us-east-1 \
          AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null AWS_EC2_METADATA_DISABLED=true \
          setsid unshare --net '%2$s/bin/java' -XX:TieredStopAtLevel=1 -Dcurvefs.test.output='%4$s' -cp '%5$s' %6$s '%3$s' %7$s %8$s
        """
                .formatted(
                    Checkout.HOME,
                    System.getProperty("java.home"),
                    directory,
                    System.getProperty("curvefs.test.output", "target"),
                    System.getProperty("java.class.path"),
                    getClass().getName(),
                    source,
                    outage))
        .ok();
  }

  public static void main(String[] arguments) throws Exception {
    Shell.run("ip", "link", "set", "lo", "up").ok();
    assertThat(NetworkInterface.networkInterfaces().map(NetworkInterface::getName))
        .containsExactly("lo");
    Path home = Path.of(arguments[0]);
    Source source = Source.valueOf(arguments[1]);
    List<Daemon> daemons = new ArrayList<>();
    try (MemoryS3Server s3 = MemoryS3Server.start();
        MockCredentialIssuer ofServer = new MockCredentialIssuer("metaserver", source);
        MockCredentialIssuer ofMount = new MockCredentialIssuer("mount", source)) {
      MemoryBucket bucket = s3.bucket("data");
      s3.beforeRequest(MockCredentialIssuer::rejectIfExpired);
      daemons.add(
          Daemon.start(
              ofServer.launcher(home),
              WAIT_MAX,
              home.resolve("metaserver.log"),
              "metaserver 1",
              LocalClusterArguments.line(
                  LocalClusterArguments.metaserver(1, PORT, home.resolve("meta")),
                  LocalClusterArguments.peers(List.of(PORT)))));
      Shell.bash(
          home,
          "mkdir mnt; AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=s '%s' fs create fs --meta %s --bucket data --endpoint %s"
              .formatted(Checkout.CURVEFS, META, s3.endpoint()));
      daemons.add(
          Daemon.start(
              ofMount.launcher(home),
              WAIT_MAX,
              home.resolve("mount.log"),
              "mounted",
              List.of(
                  "mount",
                  META + "/fs",
                  home.resolve("mnt"),
                  "--foreground",
                  "-o",
                  "mount_wait=120,cache_size=0,cache_dir=" + home.resolve("cache"))));

      workThrough(Health.valueOf(arguments[2]), home, bucket, List.of(ofServer, ofMount), daemons);

      assertThat(s3.requests())
          .extracting(LoggedS3Request::accessKey)
          .containsOnly("metaserver-" + source, "mount-" + source);
    } finally {
      daemons.forEach(Daemon::kill);
    }
  }

  /** The mount uploads large files itself, and the metaserver uploads small ones. */
  private static void workThrough(
      Health outage,
      Path home,
      MemoryBucket bucket,
      List<MockCredentialIssuer> issuers,
      List<Daemon> daemons)
      throws Exception {
    Shell.bash(home, "head -c 2M /dev/urandom > data; cp data mnt/old; echo before > mnt/first");
    Await.until("the first small write", WAIT_MAX, () -> contains(bucket, "before\n"));

    issuers.forEach(issuer -> issuer.setHealth(outage));
    issuers.forEach(issuer -> Await.until("the expiry", WAIT_MAX, issuer::haveAllExpired));
    Shell.bash(home, "echo during > mnt/second");
    List<CompletableFuture<String>> calls =
        Stream.of(
                "dd if=mnt/old iflag=direct bs=1M | cmp - data",
                "dd if=data of=mnt/new bs=1M conv=fsync")
            .map(
                script ->
                    CompletableFuture.supplyAsync(
                        () -> Shell.bash(home, script), task -> new Thread(task).start()))
            .toList();
    for (Daemon daemon : daemons) {
      Await.until(
          "a report of the outage",
          WAIT_MAX,
          () ->
              daemon
                  .log()
                  .lines()
                  .anyMatch(line -> line.matches(".*are waiting: .*credentials.*")));
    }
    assertThat(calls).noneMatch(CompletableFuture::isDone);
    assertThat(contains(bucket, "during\n")).isFalse();

    issuers.forEach(issuer -> issuer.setHealth(Health.WORKS));
    for (CompletableFuture<String> call : calls) {
      call.get(WAIT_MAX.toSeconds(), TimeUnit.SECONDS);
    }
    Await.until("the second small write", WAIT_MAX, () -> contains(bucket, "during\n"));
    Shell.bash(home, "dd if=mnt/new iflag=direct bs=1M | cmp - data");
  }

  private static boolean contains(MemoryBucket bucket, String text) {
    return bucket.keys().stream()
        .flatMap(key -> bucket.get(key).stream())
        .anyMatch(
            object ->
                object.size() == text.length()
                    && new String(object.bytes(), StandardCharsets.UTF_8).equals(text));
  }
}
