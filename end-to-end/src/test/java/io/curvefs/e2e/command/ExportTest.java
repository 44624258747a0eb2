package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** {@code curvefs export} from a real mount. {@code TreeExporterTest} covers the details. */
@Tag("extended")
@Timeout(300)
class ExportTest {
  private static final List<String> KEYS =
      List.of("--access-key", Cluster.ACCESS_KEY, "--secret-key", Cluster.SECRET_KEY);

  private static Cluster cluster;
  private static Mount mount;

  private MemoryS3Server s3;
  private MemoryBucket bucket;

  @BeforeAll
  static void mount() {
    cluster = SharedCluster.get();
    mount = cluster.mount(SharedCluster.newFileSystem(Storage.BUCKET));
  }

  @AfterAll
  static void unmount() {
    mount.unmount();
  }

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    bucket = s3.bucket("models");
  }

  @AfterEach
  void stop() {
    s3.close();
  }

  private static List<String> line(Object... arguments) {
    return Stream.concat(Stream.of(arguments).map(Object::toString), KEYS.stream()).toList();
  }

  private Shell.Result export(Path source, String url, String... more) {
    List<String> command =
        new ArrayList<>(line("export", source, url, "--endpoint", s3.endpoint()));
    command.addAll(List.of(more));
    return InProcessCommand.curvefs(command.toArray());
  }

  @Test
  void a_tree_is_exported_exactly_and_only_once() throws IOException {
    Shell.bash(
        mount.root(),
        """
        mkdir -p run/d; cd run; head -c 9M /dev/urandom > d/big; echo small > 'a b'
        echo x > sparse; truncate -s 1M sparse; mkfifo pipe
        """);

    Shell.Result first = export(mount.path("run"), "s3://models/run");

    assertThat(first.exit()).isEqualTo(1);
    assertThat(first.err()).contains("skipped: pipe: a device, FIFO or socket");
    assertThat(bucket.keys()).containsExactly("run/a b", "run/d/big", "run/sparse");
    for (String key : bucket.keys()) {
      assertThat(mount.path(key)).hasBinaryContent(bucket.get(key).orElseThrow().bytes());
    }

    Shell.bash(mount.path("run"), "rm pipe sparse");
    assertThat(export(mount.path("run"), "s3://models/run/", "--delete").ok().out())
        .contains("exported 0 files", "2 unchanged; 1 deleted");
  }

  @Test
  void given_keys_work_despite_a_malformed_aws_config(@TempDir Path home) throws IOException {
    Path config = Files.writeString(home.resolve("config"), "[broken");
    Shell.bash(mount.root(), "mkdir parts; truncate -s 40M parts/big");

    Shell.run(
            line(
                    "env",
                    "AWS_CONFIG_FILE=" + config,
                    Checkout.HOME.resolve("bin/curvefs"),
                    "export",
                    mount.path("parts"),
                    "s3://models/",
                    "--endpoint",
                    s3.endpoint())
                .toArray())
        .ok();

    assertThat(bucket.keys()).containsExactly("big");
  }

  @Test
  void a_bucket_that_demands_headers_gets_them() {
    Shell.bash(
        mount.root(), "mkdir -p strict/empty; cd strict; truncate -s 9M big; echo x > small");
    s3.beforeRequest(
        request -> {
          boolean creates = request.isWrite() && !request.query().containsKey("uploadId");
          if (!request.headers().containsKey("x-amz-request-payer")
              || creates != request.headers().containsKey("x-amz-server-side-encryption")) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
    Path source = mount.path("strict");
    assertThat(export(source, "s3://models/").oneLineError()).contains("--requester-pays");
    assertThat(export(source, "s3://models/", "--requester-pays").err()).contains("--sse");

    export(
            source,
            "s3://models/cold",
            "--requester-pays",
            "--sse-kms-key-id=alias/models",
            "--storage-class=DEEP_ARCHIVE")
        .ok();

    assertThat(bucket.keys()).containsExactly("cold/big", "cold/empty/", "cold/small");
    assertThat(s3.writeRequests())
        .filteredOn(
            request ->
                request.key().startsWith("cold/") && !request.query().containsKey("uploadId"))
        .isNotEmpty()
        .allSatisfy(
            request ->
                assertThat(request.headers())
                    .containsEntry("x-amz-server-side-encryption", "aws:kms")
                    .containsEntry("x-amz-server-side-encryption-aws-kms-key-id", "alias/models")
                    .containsEntry("x-amz-storage-class", "DEEP_ARCHIVE"));
  }

  @Test
  void another_host_skips_the_same_files_and_sees_changes_despite_its_caches() {
    Shell.bash(mount.root(), "mkdir shared; echo one > shared/a; echo one > shared/b");
    export(mount.path("shared"), "s3://models/").ok();
    Mount other = cluster.mount(mount.fileSystem(), "ro,attr_timeout=600,entry_timeout=600");
    try {
      assertThat(export(other.path("shared"), "s3://models/").ok().out()).contains("2 unchanged");
      Shell.bash(mount.path("shared"), "echo two > a; echo two > c; mv c b");

      export(other.path("shared"), "s3://models/").ok();

      for (String key : List.of("a", "b")) {
        assertThat(bucket.get(key).orElseThrow().bytes()).asString().isEqualTo("two\n");
      }
    } finally {
      other.unmount();
    }
  }

  @Test
  void the_default_endpoint_is_that_of_the_file_system_whose_prefix_is_refused() {
    Shell.bash(mount.root(), "mkdir own; head -c 9M /dev/urandom > own/big");
    String own = "s3://" + Cluster.BUCKET + "/";
    Object[] command = line("export", mount.path("own"), own + "exported").toArray();
    InProcessCommand.curvefs(command).ok();
    assertThat(InProcessCommand.curvefs(command).ok().out()).contains("1 unchanged");

    String info = cluster.fs("info", mount.fileSystem(), "--json").ok().out();
    String uuid =
        Stream.of(info.split("\"", -1)).filter(ObjectKeys::isUuid).findFirst().orElseThrow();
    assertThat(
            InProcessCommand.curvefs(line("export", mount.path("own"), own + uuid).toArray())
                .oneLineError())
        .contains("where a CurveFS file system stores its data");
  }

  @Test
  void an_import_source_is_refused_and_its_keys_stay_secret() throws IOException {
    Shell.bash(mount.root(), "mkdir out; echo new > out/f");
    s3.bucket("datasets").put("images/f", "source");
    String source = "s3://datasets/images/";
    cluster
        .run(line("source", "set", mount.fileSystem(), source, "--endpoint", s3.endpoint()))
        .ok();

    assertThat(export(mount.path("out"), source).oneLineError()).contains("overlaps " + source);
    assertThat(export(mount.path("out"), source + "ä".repeat(200)).oneLineError())
        .contains("overlaps");
    assertThat(s3.writeRequests()).isEmpty();
    export(mount.path("out"), "s3://datasets/out/").ok();
    assertThat(TreeJobHandle.locations(mount.root(), "datasets", "").toString())
        .contains("images/")
        .doesNotContain(Cluster.ACCESS_KEY, Cluster.SECRET_KEY, "nonce");
  }

  @Test
  void a_closed_source_is_refused_without_showing_its_location(@TempDir Path home)
      throws Exception {
    Shell.bash(mount.root(), "mkdir -m 755 mine; echo new > mine/f; chmod 644 mine/f");
    s3.bucket("closed").put("é/secret/f", "source");
    String at = "--endpoint=" + s3.endpoint();
    InProcessCommand.curvefs(
            line(
                    "source",
                    "set",
                    mount.fileSystem(),
                    "s3://closed/é/secret/",
                    at,
                    "--meta",
                    cluster.addresses())
                .toArray())
        .ok();

    Shell.run("chmod", "711", home, cluster.directory()).ok();
    try (OrdinaryUser user = new OrdinaryUser(61001, 61001, home.resolve("user"), cluster, mount)) {
      Path mine = mount.path("mine");
      assertThat(
              user.run(line("curvefs", "export", mine, "s3://closed/", at, "--other-service"))
                  .out())
          .contains("overlaps a source")
          .doesNotContain("secret");
      assertThat(s3.writeRequests()).isEmpty();
      user.run(line("curvefs", "export", mine, "s3://closed/exports/", at)).ok();
    }
    assertThat(TreeJobHandle.locations(mount.root(), "closed", "é/secret/").getSourcesList())
        .hasSize(1);
    assertThat(TreeJobHandle.locations(mount.root(), "closed", "é/other/").getSourcesList())
        .isEmpty();
  }

  @Test
  void imported_files_are_exported_unless_their_objects_have_changed() {
    MemoryBucket source = s3.bucket("originals");
    source.put("kept", "kept");
    source.put("changed", "first");
    Path tree = mount.path("imported");
    InProcessCommand.curvefs(
            line("import", "s3://originals/", tree, "--endpoint", s3.endpoint()).toArray())
        .ok();
    source.put("changed", "other");

    Shell.Result result = export(tree, "s3://models/", "--json");

    assertThat(result.exit()).isEqualTo(1);
    assertThat(result.out()).contains("\"changed\"", "run 'curvefs import' again");
    assertThat(bucket.keys()).containsExactly("kept");
    assertThat(bucket.get("kept").orElseThrow().bytes()).asString().isEqualTo("kept");
  }

  @Test
  void files_on_volumes_are_exported() {
    Mount volumes = cluster.mount(SharedCluster.newFileSystem(Storage.VOLUME));
    try {
      Shell.bash(volumes.root(), "echo data > f");

      export(volumes.root(), "s3://models/").ok();

      assertThat(bucket.get("f").orElseThrow().bytes()).asString().isEqualTo("data\n");
    } finally {
      volumes.unmount();
    }
  }

  @Test
  void a_signal_aborts_the_multipart_uploads(@TempDir Path local) throws Exception {
    Shell.bash(mount.root(), "mkdir stopped; truncate -s 30M stopped/big");
    CountDownLatch never = new CountDownLatch(1);
    s3.beforeRequest(
        request -> {
          if ("2".equals(request.query().get("partNumber"))) {
            never.await();
          }
        });
    Path output = local.resolve("output");
    Process export =
        Checkout.process(
                line(
                    Checkout.CURVEFS,
                    "export",
                    mount.path("stopped"),
                    "s3://models/",
                    "--endpoint",
                    s3.endpoint()))
            .redirectErrorStream(true)
            .redirectOutput(output.toFile())
            .start();
    try {
      Await.until(
          "a part is in flight",
          Duration.ofMinutes(2),
          () -> s3.requests().stream().anyMatch(sent -> sent.query().containsKey("partNumber")));
      export.destroy();

      assertThat(export.waitFor()).isEqualTo(143);
    } finally {
      export.destroyForcibly();
    }
    assertThat(Files.readString(output)).contains("interrupted").doesNotContain("could not abort");
    assertThat(bucket.openUploads()).isEmpty();
    assertThat(bucket.keys()).isEmpty();
  }

  @Test
  void mistakes_are_explained_in_one_line(@TempDir Path local) {
    assertThat(export(local, "s3://models/").oneLineError()).contains("not in a CurveFS mount");
    assertThat(export(mount.path("none"), "s3://models/").oneLineError()).contains("not exist");
    assertThat(export(mount.root(), "models/x").oneLineError()).contains("s3://BUCKET/PREFIX");
    assertThat(export(mount.root(), "s3://missing/").oneLineError())
        .contains("'missing' does not exist");
    assertThat(export(mount.root(), "s3://models/", "--threads=0").oneLineError())
        .contains("--threads");
    assertThat(s3.writeRequests()).isEmpty();
  }

  @Test
  void an_export_names_the_snapshots_that_it_leaves_out() {
    Shell.bash(mount.root(), "mkdir -p team/set; echo published > team/set/f");
    assertThat(export(mount.path("team"), "s3://models/team/").ok().err())
        .doesNotContain("snapshot");
    InProcessCommand.curvefs("snapshot", "create", mount.path("team/set"), "paper").ok();
    Path snapshot = mount.path("team/set.snapshots/paper");

    assertThat(export(mount.path("team"), "s3://models/team/").ok().err())
        .contains("left out the snapshot " + snapshot);
    assertThat(export(snapshot, "s3://models/paper/").ok().err()).doesNotContain("left out");
  }
}
