package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.CondaPackage;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.MemcachedLauncher;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.runtime.metrics.MetricsEndpoint;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The Helm chart, and the manifests that are made of it. */
@Tag("extended")
class HelmChartTest {
  private static final Path CHART = Checkout.HOME.resolve("deploy/helm/curvefs-csi");
  private static final String WITH_METASERVERS =
      "image=i,metaserver.enabled=true,fileSystem.name=train,fileSystem.bucket=b,";

  private static String helm;

  @BeforeAll
  static void requireHelm() {
    helm = new CondaPackage("helm", "kubernetes-helm").findOrInstall();
  }

  private static Shell.Result template(Object... values) {
    return Shell.run(
        LocalClusterArguments.line(
                helm, "template", "curvefs", CHART, "--namespace", "curvefs", List.of(values))
            .toArray());
  }

  @Test
  void helm_finds_no_fault() {
    assertThat(
            Shell.run(
                    helm,
                    "lint",
                    "--strict",
                    CHART,
                    "--values",
                    Checkout.HOME.resolve("deploy/kubernetes/values.yaml"))
                .ok()
                .out())
        .contains("0 chart(s) failed");
  }

  @Test
  void the_manifests_are_what_the_chart_renders() throws IOException {
    assertThat(
            significant(
                Files.readString(Checkout.HOME.resolve("deploy/kubernetes/curvefs-csi.yaml"))))
        .as("render them anew as deploy/kubernetes/values.yaml says")
        .isEqualTo(
            significant(
                template("--values", Checkout.HOME.resolve("deploy/kubernetes/values.yaml"))
                    .ok()
                    .out()));
  }

  /** Versions of Helm differ in their empty lines. */
  private static List<String> significant(String manifests) {
    return manifests.lines().filter(line -> !line.isBlank()).toList();
  }

  @Test
  void values_that_have_no_default_are_asked_for() {
    assertThat(template("--set", "image=i").err()).contains("set metaservers");
    assertThat(template("--set", "metaservers={m:1}").err()).contains("set image");
  }

  @Test
  void a_new_mounter_starts_beside_the_old_one_and_shares_its_handover_directory() {
    assertThat(
            template("--set", "image=i,metaservers={m:1}", "--show-only", "templates/mounter.yaml")
                .ok()
                .out())
        .contains("maxSurge: 1, maxUnavailable: 0")
        .contains("--ready-file=/tmp/ready", "[test, -e, /tmp/ready]")
        .contains("--handover-dir=/run/curvefs-csi", "mountPath: /run/curvefs-csi}")
        .contains("path: \"/run/csi.curvefs.io\"")
        .doesNotContain("livenessProbe");
  }

  @Test
  void the_mounter_shares_the_pid_namespace_of_the_node() {
    assertThat(render("mounter", "")).contains("hostPID: true");
  }

  private static String render(String template, String values) {
    return template(
            "--set",
            "image=i,metaservers={m:1}," + values,
            "--show-only",
            "templates/" + template + ".yaml")
        .ok()
        .out();
  }

  @Test
  void a_quota_admits_the_system_priority_classes() {
    assertThat(render("quota", ""))
        .contains("kind: ResourceQuota", "[system-node-critical, system-cluster-critical]");
    assertThat(
            template(
                    "--set",
                    "image=i,metaservers={m:1},priorityQuota=false,"
                        + "node.priorityClassName=high,controller.priorityClassName=high")
                .ok()
                .out())
        .doesNotContain("ResourceQuota", "-critical");
  }

  @Test
  void the_disk_cache_stays_above_the_eviction_threshold_unless_overridden() {
    assertThat(render("mounter", "mounter.mountOptions={cache_free=5%}"))
        .containsSubsequence("cache_free=20%", "cache_free=5%");
  }

  @Test
  void the_site_is_an_option_of_all_mounts() {
    assertThat(render("mounter", "site=oslo")).contains("- \"site=oslo\"\n");
    runOptionCheck("site=oslo").ok();
  }

  @Test
  void the_mounter_takes_an_environment_a_service_account_and_volumes() {
    assertThat(
            render(
                "mounter",
                "mounter.env[0].name=A,mounter.env[0].value=b,mounter.serviceAccountName=s3,"
                    + "mounter.extraVolumes[0].name=ca,mounter.extraVolumes[0].configMap.name=c,"
                    + "mounter.extraVolumeMounts[0].name=ca,"
                    + "mounter.extraVolumeMounts[0].mountPath=/ca"))
        .containsSubsequence(
            "serviceAccountName: \"s3\"",
            "env:",
            "- {\"name\":\"A\",\"value\":\"b\"}",
            "volumeMounts:",
            "- {\"mountPath\":\"/ca\",\"name\":\"ca\"}",
            "volumes:",
            "- {\"configMap\":{\"name\":\"c\"},\"name\":\"ca\"}");
  }

  @Test
  void a_private_ca_is_placed_where_mounts_look_for_it() {
    assertThat(render("mounter", "")).doesNotContain("s3-ca");
    assertThat(render("mounter", "mounter.s3Ca.configMap=company"))
        .containsSubsequence(
            "volumeMounts:",
            "{name: s3-ca, mountPath: /etc/curvefs/s3-ca.pem, subPath: s3-ca.pem,",
            "volumes:",
            "{name: s3-ca, configMap: {name: \"company\",",
            "items: [{key: \"ca.crt\", path: s3-ca.pem}]");
  }

  @Test
  void snapshots_are_optional_because_they_need_crds() {
    assertThat(template("--set", WITH_METASERVERS).ok().out()).doesNotContain("snapshot");
    String enabled = "snapshots.enabled=true,";
    assertThat(template("--set", WITH_METASERVERS + enabled + "snapshots.className=").ok().out())
        .contains("name: snapshotter", "volumesnapshotcontents/status")
        .doesNotContain("VolumeSnapshotClass");
    assertThat(render("snapshotclass", enabled + "snapshots.deletionPolicy=Retain"))
        .contains("driver: csi.curvefs.io", "deletionPolicy: Retain")
        .contains(
            "/snapshotter-secret-name: \"curvefs-token\"",
            "/snapshotter-list-secret-namespace: \"curvefs\"");
    assertThat(render("snapshotclass", enabled + "tokenSecret=")).doesNotContain("parameters");
    assertRejected(enabled + "controller.enabled=false", "needs controller.enabled");
  }

  @Test
  void the_controller_can_be_given_access_to_the_bucket() {
    assertThat(
            render(
                "controller",
                "mounter.s3Ca.configMap=company,controller.env[0].name=A,"
                    + "controller.envFrom[0].secretRef.name=keys,controller.podLabels.use=true"))
        .containsSubsequence(
            "\"use\": \"true\"",
            "- {\"name\":\"A\"}",
            "envFrom: [{",
            "/etc/curvefs/s3-ca.pem",
            "name: provisioner",
            "\"company\"");
    assertThat(render("rbac", "controller.serviceAccountAnnotations.role=r"))
        .contains("annotations: {\"role\":\"r\"}");
  }

  @Test
  void an_open_cluster_needs_no_secret() {
    assertThat(
            template(
                    "--set", "image=i,metaservers={m:1},storageClass.fileSystem=train,tokenSecret=")
                .ok()
                .out())
        .contains("kind: StorageClass")
        .doesNotContain("secret");
  }

  @Test
  void the_cache_servers_are_optional_and_need_a_listen_address() {
    assertThat(template("--set", "image=i,metaservers={m:1}").ok().out())
        .doesNotContain("memcached");
    assertThat(template("--set", "image=i,metaservers={m:1},memcached.enabled=true").err())
        .contains("set memcached.listen");
  }

  /** The pod's own commands and environment, with its volumes in a directory of the test. */
  @Test
  void the_cache_daemon_set_runs_memcached_on_the_configured_ssds(@TempDir Path directory)
      throws IOException {
    String values =
        "image=i,metaservers={m:1},memcached.enabled=true,memcached.listen=nodeIP,"
            + "memcached.ssds[0].path=/a,memcached.ssds[0].size=1G,"
            + "memcached.ssds[1].path=/b,memcached.ssds[1].size=1G,memcached.port="
            + FreePorts.one();
    String manifest =
        template("--set", values, "--show-only", "templates/memcached.yaml").ok().out();
    assertThat(manifest)
        .contains("runAsUser: 11211", "fieldPath: status.hostIP", "mountPath: /ssd/1")
        .doesNotContain("privileged: true");
    Files.writeString(directory.resolve("manifest"), manifest);
    String settings =
        """
        sed -n 's/.*command: .\\/usr\\/lib\\/curvefs\\/bin\\(.*\\)]/.\\1/p' manifest | tr -d '",' > commands
        { read -r prepare; read -r start; } < commands
        eval "$(sed -n 's/.*{name: \\([A-Z]*\\), value: \\(".*"\\)}/export \\1=\\2/p' manifest)"
        export LISTEN=127.0.0.1
        export SSD=$(sed -n '/name: SSD/{n;p;q}' manifest | cut -d '"' -f 2 | sed "s|/ssd/|$PWD/ssd/|g")
        """;
    MemcachedLauncher.assertServes(directory, 11211, settings);
  }

  @Test
  void the_driver_and_the_storage_class_use_the_metaservers_of_the_release() {
    String first = "curvefs-metaserver-1.curvefs-metaserver.curvefs.svc:6700,";
    assertThat(template("--set", WITH_METASERVERS + "fileSystem.keysSecret=keys").ok().out())
        .contains("--peers=1=" + first, "--meta=" + first, "CURVEFS_META, value: \"" + first)
        .contains("minAvailable: 2", "6702/ready", "topologyKey: \"kubernetes.io/hostname\"")
        .contains("resourceNames: [\"curvefs-admin-tokens\",\"curvefs-token\"]")
        .contains("--bucket=b", "{name: \"keys\", key: secret-key}", "fileSystem: \"train\"");
    assertThat(template("--set", WITH_METASERVERS + "metaserver.antiAffinityKey=").ok().out())
        .doesNotContain("requiredDuringScheduling", "access-key");
  }

  /** Before Kubernetes 1.34, parallel pods of a StatefulSet ignore its minReadySeconds. */
  @Test
  void the_pause_between_restarts_of_metaservers_delays_their_readiness() {
    assertThat(template("--set", WITH_METASERVERS + "metaserver.minReadySeconds=77").ok().out())
        .contains("initialDelaySeconds: 77")
        .doesNotContain("minReadySeconds: 77");
  }

  @Test
  void no_pod_opens_its_metrics_unless_a_value_says_so() {
    String closed = template("--set", WITH_METASERVERS).ok().out();
    assertThat(lines(closed, "- --metrics")).containsExactly("- --metrics=127.0.0.1:6702");
    assertThat(closed).doesNotContain("name: metrics", "http-endpoint");
    assertThat(template("--set", WITH_METASERVERS + "metaserver.metricsPort=9567").ok().out())
        .contains("--metrics=0.0.0.0:9567", "http://127.0.0.1:9567/ready")
        .contains("{name: metrics, port: 9567}", "{name: metrics, containerPort: 9567}");
  }

  @Test
  void the_probe_of_a_metaserver_succeeds_only_when_it_is_ready() throws IOException {
    try (MetricsEndpoint endpoint =
        MetricsEndpoint.start(new HostPort("127.0.0.1", 0), () -> "", "--metrics")) {
      String values = WITH_METASERVERS + "metaserver.metricsPort=" + endpoint.address().port();
      String line = lines(template("--set", values).ok().out(), "exec: {command: [curl").get(0);
      Object[] probe = line.replaceAll(".*\\[|]}|\"", "").split(", ", -1);
      AtomicReference<Optional<String>> problem = new AtomicReference<>(Optional.of("behind"));
      endpoint.serveReadiness(problem::get);

      assertThat(Shell.run(probe).exit()).isNotZero();
      problem.set(Optional.empty());
      Shell.run(probe).ok();
    }
  }

  @Test
  void contradictory_and_incomplete_values_are_rejected() {
    assertRejected("metaservers={m:1}", "set either metaservers");
    assertRejected("metaservers={m:1},metaserver.enabled=false", "needs metaserver.enabled");
    assertRejected("fileSystem.name=", "set fileSystem.name");
    assertRejected("fileSystem.bucket=", "set fileSystem.bucket");
    assertRejected("tokenSecret=", "set tokenSecret");
    assertRejected("mounter.handoverWaitSeconds=6h", "a whole number of seconds");
  }

  private static void assertRejected(String values, String message) {
    assertThat(template("--set", WITH_METASERVERS + values).err()).contains(message);
  }

  @Test
  void static_volumes_need_only_our_image() {
    String manifests = template("--set", WITH_METASERVERS + "controller.enabled=false").ok().out();
    assertThat(lines(manifests, "image:")).containsOnly("image: \"i\"");
    assertThat(manifests).doesNotContain("StorageClass", "-controller");
  }

  private static List<String> lines(String manifests, String prefix) {
    return manifests.lines().map(String::strip).filter(line -> line.startsWith(prefix)).toList();
  }

  @Test
  void every_container_has_the_pull_policy_and_resources() {
    String values =
        "snapshots.enabled=true,imagePullPolicy=Never,sidecars.registrar=r,memcached.enabled=true,memcached.listen=nodeIP";
    String manifests = template("--set", WITH_METASERVERS + values).ok().out();
    assertThat(lines(manifests, "image:"))
        .hasSameSizeAs(lines(manifests, "imagePullPolicy: Never"))
        .hasSameSizeAs(lines(manifests, "resources: {\""));
  }

  @Test
  void the_grace_period_covers_the_wait_for_a_successor_and_the_flush() {
    assertThat(render("mounter", ""))
        .contains("--handover-wait=21600\n", "GracePeriodSeconds: 21720\n");
    assertThat(render("mounter", "mounter.handoverWaitSeconds=0"))
        .contains("--handover-wait=0\n", "GracePeriodSeconds: 120\n");
  }

  @Test
  void the_metrics_port_does_not_keep_a_second_mounter_off_the_node() {
    assertThat(render("mounter", "mounter.metricsPort=9567,mounter.maxSurge=10%"))
        .contains("--metrics=0.0.0.0:9567", "{name: metrics, port: 9567}", "maxSurge: 10%,")
        .doesNotContain("containerPort");
  }

  @Test
  void the_upgrade_hook_rejects_options_that_would_stall_a_rollout() {
    runOptionCheck("mounter.mountOptions={cache_size=1G,writeback},mounter.metricsPort=9567").ok();
    assertThat(runOptionCheck("mounter.mountOptions={cache_sise=1G}").oneLineError())
        .contains("cache_sise");
    assertThat(runOptionCheck("mounter.mountOptions={subdir=/a}").oneLineError())
        .contains("subdir");
    assertThat(runOptionCheck("mounter.metricsPort=99999").oneLineError()).contains("99999");
  }

  private static Shell.Result runOptionCheck(String values) {
    String job = render("check-options", values);
    assertThat(job).contains("hook: pre-install,pre-upgrade", "- --check\n");
    return InProcessCommand.curvefs(
        lines(job.substring(job.indexOf("args:")), "- ").stream()
            .map(line -> line.substring(2).replace("\"", ""))
            .toArray());
  }

  /** {@code helm upgrade --reuse-values} replaces the chart's defaults with the release's. */
  @Test
  void the_values_of_the_previous_release_render_the_same_components(@TempDir Path directory) {
    Path chart = directory.resolve("chart");
    Path values = Checkout.HOME.resolve("end-to-end/src/test/resources/chart-values-01bde676.yaml");
    Shell.run("cp", "-r", CHART, chart).ok();
    Shell.run("cp", values, chart.resolve("values.yaml")).ok();
    assertThat(Shell.run(helm, "template", chart, "--set", "image=i,metaservers={m:1}").ok().out())
        .contains("--role=controller", "name: registrar", "maxSurge: 1,", "--handover-wait=21600")
        .doesNotContain("StatefulSet", "--memory", "snapshot");

    String enabled = "snapshots.enabled=true";
    String upgraded =
        Shell.run(helm, "template", chart, "--set", "image=i,metaservers={m:1}," + enabled)
            .ok()
            .out();
    assertThat(upgraded).contains("kind: VolumeSnapshotClass", "deletionPolicy: Delete");
    assertThat(lines(upgraded, "image:"))
        .containsAll(lines(render("controller", enabled), "image: registry.k8s.io"));
  }
}
