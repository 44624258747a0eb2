package io.curvefs.e2e.deploy;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/** Runs {@code deploy/curvefs-chart} with real metaservers and a fake Kubernetes API. */
@Tag("extended")
class ChartTasksTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);
  private static final String ADMIN_SECRET = "namespaces/test/secrets/admin";
  private static final String TOKEN_SECRET = "namespaces/test/secrets/token";

  private final List<String> servers = threeAddresses();
  private final List<String> metrics = threeAddresses();
  private final List<Process> containers = new ArrayList<>();
  private Path directory;
  private FakeKubernetesApi api;

  private static List<String> threeAddresses() {
    return Stream.generate(() -> "127.0.0.1:" + FreePorts.pair()).limit(3).toList();
  }

  @BeforeEach
  void startApi(@TempDir Path temporary) throws IOException, GeneralSecurityException {
    CsiTest.require("curl", "apt-get install curl");
    CsiTest.require("jq", "apt-get install jq");
    directory = temporary;
    api = new FakeKubernetesApi(directory);
  }

  @AfterEach
  void stop() {
    stopContainers();
    api.close();
  }

  private void stopContainers() {
    for (Process container : containers) {
      container.descendants().forEach(ProcessHandle::destroyForcibly);
      container.destroyForcibly().onExit().join();
    }
    containers.clear();
  }

  private List<String> task(String pod, Object... arguments) {
    return line(
        "env",
        api.podEnvironment(),
        "PATH=" + Checkout.HOME.resolve("bin") + ":" + System.getenv("PATH"),
        "AWS_EC2_METADATA_DISABLED=true",
        "ADMIN_SECRET=admin",
        "POD_NAME=" + pod,
        "XDG_CONFIG_HOME=" + directory.resolve(pod).resolve("config"),
        "CURVEFS_META=" + String.join(",", servers),
        Checkout.HOME.resolve("deploy/curvefs-chart"),
        line(arguments));
  }

  private void startContainer(String pod, Object... arguments) throws IOException {
    containers.add(
        Checkout.process(task(pod, arguments))
            .redirectErrorStream(true)
            .redirectOutput(
                ProcessBuilder.Redirect.appendTo(directory.resolve(pod + ".log").toFile()))
            .start());
  }

  private void startMetaservers(int... ids) throws IOException {
    for (int id : ids) {
      String pod = "server-" + id;
      startContainer(
          pod,
          "metaserver",
          directory.resolve(pod).resolve("data"),
          "--listen=" + servers.get(id - 1),
          "--metrics=" + metrics.get(id - 1),
          "--peers=1=%s,2=%s,3=%s".formatted(servers.get(0), servers.get(1), servers.get(2)));
      startContainer(pod, "publish-tokens");
    }
  }

  private void awaitReady() {
    for (String address : metrics) {
      String url = "http://" + address + "/ready";
      Await.until(url, TIMEOUT, () -> Shell.run("curl", "-f", "--noproxy", "*", url).exit() == 0);
    }
  }

  private Shell.Result runSetup(String name, String bucket, String... options) {
    return Shell.run(
        task(
                "setup",
                List.of("create-file-system", "token", name, "--bucket", bucket),
                "--endpoint=" + SharedCluster.get().endpoint(),
                LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY),
                List.of(options))
            .toArray());
  }

  @Test
  void the_setup_job_creates_the_file_system_and_stores_its_token() throws IOException {
    api.put(ADMIN_SECRET, "{}");
    api.put(TOKEN_SECRET, "{}");
    startMetaservers(1, 2, 3);
    awaitReady();

    runSetup("set-up", Cluster.BUCKET).ok();

    String encoded =
        JsonMapper.shared().readTree(api.get(TOKEN_SECRET)).at("/data/token").asString();
    Path token = Files.write(directory.resolve("token"), Base64.getDecoder().decode(encoded));
    String meta = "--meta=" + String.join(",", servers);
    assertThat(
            InProcessCommand.curvefs("fs", "info", "set-up", meta, "--token-file", token)
                .ok()
                .out())
        .contains(Cluster.BUCKET);
  }

  @Test
  @Tag("long")
  void the_file_system_and_its_token_are_created_once_and_survive_a_lost_disk() throws IOException {
    api.put(ADMIN_SECRET, "{}");
    api.put(TOKEN_SECRET, "{}");
    startMetaservers(1, 2, 3);
    Shell.Result mistyped = runSetup("chart", "no-such-bucket");
    assertThat(mistyped.exit()).isNotZero();
    assertThat(mistyped.err()).contains("no-such-bucket");
    assertThat(runSetup("chart", Cluster.BUCKET).ok().err()).contains("stored a token");
    String token = api.get(TOKEN_SECRET);
    awaitReady();
    Await.until("server 1's token", TIMEOUT, () -> api.get(ADMIN_SECRET).contains("server-1"));
    String adminTokens = api.get(ADMIN_SECRET);

    // Started alone on an empty disk, server 1 would generate the key of a new cluster.
    stopContainers();
    Shell.bash(directory, "rm -r server-1");
    startMetaservers(1);
    Await.until(
        "server 1 to wait for the others",
        TIMEOUT,
        () -> Files.readString(directory.resolve("server-1.log")).contains("has an empty disk"));
    assertThat(directory.resolve("server-1/data")).doesNotExist();
    startMetaservers(2, 3);
    awaitReady();
    Await.until("server 1's new token", TIMEOUT, () -> !api.get(ADMIN_SECRET).equals(adminTokens));

    assertThat(runSetup("chart", Cluster.BUCKET).ok().err()).contains("exists");
    assertThat(runSetup("renamed", Cluster.BUCKET).err()).contains("add --share-keys");
    assertThat(runSetup("renamed", Cluster.BUCKET, "--share-keys").err())
        .contains("does not work for 'renamed'");
    assertThat(api.get(TOKEN_SECRET)).isEqualTo(token);

    api.put(TOKEN_SECRET, "{}");
    assertThat(runSetup("renamed", Cluster.BUCKET, "--share-keys").ok().err())
        .contains("stored a token");
  }

  @Test
  @Tag("long")
  void a_paused_pod_rebuilds_the_cluster_after_two_lost_disks() throws IOException {
    api.put(ADMIN_SECRET, "{}");
    api.put(TOKEN_SECRET, "{}");
    startMetaservers(1, 2, 3);
    runSetup("rebuilt", Cluster.BUCKET).ok();
    awaitReady();
    for (String pod : List.of("server-1", "server-2")) {
      Await.until(pod + "'s token", TIMEOUT, () -> api.get(ADMIN_SECRET).contains(pod));
    }
    stopContainers();
    Shell.bash(directory, "rm -r server-1 server-2; touch server-3/data.paused");
    startMetaservers(1, 2, 3);
    Await.until(
        "the pause",
        TIMEOUT,
        () -> Files.readString(directory.resolve("server-3.log")).contains("does not start while"));

    Path data = directory.resolve("server-3/data");
    Shell.run(Checkout.CURVEFS, "cluster", "rebuild", "--data-dir", data, "--yes").ok();
    Files.delete(directory.resolve("server-3/data.paused"));

    awaitReady();
    assertThat(runSetup("rebuilt", Cluster.BUCKET).ok().err()).contains("exists");
  }

  @Test
  void the_uninstall_check_names_the_pods_that_need_the_driver() {
    Object[] check = task("check", "require-unused", "ours").toArray();
    api.put("persistentvolumes", "{\"items\": []}");
    Shell.run(check).ok();

    api.put(
        "persistentvolumes",
        """
        {"items": [{"spec": {"local": {}}}, {"spec": {"csi": {"driver": "ours"}}},
          {"spec": {"csi": {"driver": "ours"}, "claimRef": {"namespace": "a", "name": "data"}}},
          {"spec": {"csi": {"driver": "ours"}, "claimRef": {"namespace": "b", "name": "scratch-v"}}},
          {"spec": {"csi": {"driver": "other"}, "claimRef": {"namespace": "b", "name": "data"}}}]}
        """);
    String claim = "\"persistentVolumeClaim\": {\"claimName\": \"data\"}";
    putPods("b", pod("other-driver", "Running", claim));
    assertThat(Shell.run(check).exit()).as("without access to namespace a").isNotZero();
    putPods("a", pod("finished", "Succeeded", claim), pod("local", "Running", "\"emptyDir\": {}"));
    Shell.run(check).ok();

    putPods("a", pod("writer", "Running", claim));
    putPods("b", pod("scratch", "Pending", "\"ephemeral\": {}"));
    Shell.Result refused = Shell.run(check);
    assertThat(refused.exit()).isEqualTo(1);
    assertThat(refused.err()).endsWith(":\n  a/writer\n  b/scratch\n");
  }

  private void putPods(String namespace, String... pods) {
    api.put("namespaces/" + namespace + "/pods", "{\"items\": " + List.of(pods) + "}");
  }

  private static String pod(String name, String phase, String volume) {
    return """
        {"metadata": {"name": "%s"}, "status": {"phase": "%s"},
         "spec": {"nodeName": "node", "volumes": [{"name": "v", %s}]}}
        """
        .formatted(name, phase, volume);
  }
}
