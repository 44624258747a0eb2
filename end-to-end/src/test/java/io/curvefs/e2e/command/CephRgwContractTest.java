package io.curvefs.e2e.command;

import static io.curvefs.e2e.fixture.ThirdPartyS3Server.ACCESS_KEY;
import static io.curvefs.e2e.fixture.ThirdPartyS3Server.SECRET_KEY;
import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Manual;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.ThirdPartyS3Contract;
import io.curvefs.e2e.fixture.ThirdPartyS3Server;
import io.curvefs.objectstore.testing.S3ClientChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.BucketVersioningStatus;
import software.amazon.awssdk.services.s3.model.DeleteMarkerEntry;
import software.amazon.awssdk.services.s3.model.ObjectVersion;
import software.amazon.awssdk.services.s3.model.S3Object;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The object store's contract on Ceph RGW, and file systems there. All buckets are versioned. */
@Tag("long")
@Timeout(600)
class CephRgwContractTest extends ThirdPartyS3Contract {
  private static final Duration TIMEOUT = Duration.ofMinutes(4);
  private static final String CHECKSUMS = "find . -type f -exec md5sum {} + | sort";

  private S3Client s3;

  CephRgwContractTest() {
    super(ThirdPartyS3Server.Product.CEPH_RGW, S3ClientChoice.BUILTIN);
  }

  @BeforeAll
  void enableVersioningOfTheContract() {
    s3 = sdk();
    enableVersioning(BUCKET);
  }

  @AfterAll
  void closeClient() {
    if (s3 != null) {
      s3.close();
    }
  }

  @Test
  void deleting_files_and_the_file_system_adds_delete_markers_and_keeps_all_versions() {
    String name = "rgw-deletion";
    Mount mount = createAndMount(name);
    Shell.bash(mount.root(), "echo small > small; seq 2000000 > large; seq 100000 > kept");
    mount.awaitSmallWrites();
    mount.dropCaches();
    Shell.bash(mount.root(), "echo small | cmp - small; seq 2000000 | cmp - large");
    String data = uuid(name) + "/data/";
    List<ObjectVersion> written = versions(name, data);

    Shell.bash(mount.root(), "rm small large");

    Await.until("the deletion", TIMEOUT, () -> keys(name, data).size() == 1);
    assertThat(deleteMarkers(name, data)).hasSize(written.size() - 1);
    JsonNode gc = json(run("gc", name, "--age", "1s", "--json"));
    assertThat(gc.get("used_objects").asInt()).isOne();
    assertThat(gc.get("leaked_objects").asInt()).isZero();
    run("fsck", name, "--read").ok();
    mount.unmount();

    run("fs", "delete", name, "--yes").ok();

    Await.until("an empty bucket", TIMEOUT, () -> keys(name, "").isEmpty());
    assertThat(versions(name, data).stream().map(ObjectVersion::versionId))
        .containsExactlyElementsOf(written.stream().map(ObjectVersion::versionId).toList());
  }

  @Test
  void the_manual_restores_the_deleted_objects_of_an_older_backup(@TempDir Path local)
      throws IOException {
    String name = "rgw-restore";
    LocalDate since = LocalDate.now(ZoneOffset.UTC);
    Mount mount = createAndMount(name, Cluster.NO_SMALL_WRITES);
    String uuid = uuid(name);
    // The procedure removes 500 markers with each request.
    Shell.bash(
        mount.root(), "seq 2000000 > model; seq 510 | xargs -P 8 -I {} sh -c 'echo {} > {}'");
    String checksums = Shell.bash(mount.root(), CHECKSUMS);
    run("fs", "backup", name).ok();
    String backup = json(recover(name, "--json")).findValue("backup").asString();
    Shell.bash(mount.root(), "rm *");
    mount.unmount();
    Await.until(
        "the deletion",
        TIMEOUT,
        () -> {
          run("fs", "backup", name).ok(); // releases the objects that the older backups hold
          return keys(name, uuid + "/data/").isEmpty();
        });
    run("fs", "delete", name, "--keep-objects", "--yes").ok();
    Shell.Result refused = recover(name, name, "--backup", backup, "--force");
    assertThat(refused.exit()).isNotZero();
    assertThat(refused.err()).contains("--allow-missing");

    assertThat(restoreAsInTheManual(local, name, uuid, since)).isEmpty();

    assertThat(deleteMarkers(name, uuid + "/data/")).isEmpty();
    recover(name, name, "--backup", backup, "--force").ok();
    run("fsck", name, "--read").ok();
    Mount recovered = SharedCluster.get().mount(name, "cache_size=0");
    assertThat(Shell.bash(recovered.root(), CHECKSUMS)).isEqualTo(checksums);
    recovered.unmount();
  }

  @Test
  void an_import_takes_the_current_versions_and_keeps_reading_them() {
    String source = "rgw-source";
    s3.createBucket(request -> request.bucket(source));
    put(source, "unversioned", "first");
    enableVersioning(source);
    // A page of the listing ends at this key, which RGW does not encode in NextKeyMarker.
    IntStream.rangeClosed(1, 10).forEach(version -> put(source, "100% a+b", "version " + version));
    put(source, "deleted/file", "hidden");
    delete(source, "deleted/file");
    put(source, "recreated", "first");
    delete(source, "recreated");
    put(source, "recreated", "second");
    Mount mount = createAndMount("rgw-import");
    Path imported = mount.path("set");

    transfer("import", "s3://" + source, imported);
    delete(source, "100% a+b");
    put(source, "recreated", "third");

    assertThat(Shell.bash(imported, "grep -r . *").lines())
        .containsExactly("100% a+b:version 10", "recreated:second", "unversioned:first");
    assertThat(imported.resolve("deleted")).doesNotExist();
    run("fsck", mount.fileSystem(), "--read").ok();

    put(source, "unversioned", "second");
    mount.dropCaches();
    assertThat(Shell.tryBash(imported, "cat unversioned").err()).contains("Stale file");

    transfer("import", "s3://" + source, imported, "--delete");

    assertThat(Shell.bash(imported, "grep -r . *").lines())
        .containsExactly("recreated:third", "unversioned:second");
    mount.unmount();
  }

  @Test
  void an_export_adds_versions_only_for_changed_files() {
    String target = "rgw-target";
    createVersionedBucket(target);
    Mount mount = createAndMount("rgw-export");
    Shell.bash(mount.root(), "mkdir run; cd run; seq 3000000 > model; echo 1 | tee log removed");
    transfer("export", mount.path("run"), "s3://" + target);
    Shell.bash(mount.path("run"), "echo 2 >> log; rm removed");

    transfer("export", mount.path("run"), "s3://" + target, "--delete");

    assertThat(keys(target, "")).containsExactly("log", "model");
    assertThat(versions(target, "").stream().map(ObjectVersion::key))
        .containsExactly("log", "log", "model", "removed");
    transfer("import", "s3://" + target, mount.path("copy"));
    Shell.bash(mount.root(), "diff -r run copy");
    mount.unmount();
  }

  /** Runs the manual's commands with other names, and returns their output. */
  private String restoreAsInTheManual(Path local, String bucket, String uuid, LocalDate since)
      throws IOException {
    Shell.bash(Checkout.HOME, "flock bin bin/install-packages run awscli:aws jq:jq");
    // Debian 12's AWS CLI takes the endpoint only as an option.
    Files.writeString(
        local.resolve("aws"),
        "#!/bin/sh\nexec %s --endpoint-url %s --region us-east-1 \"$@\"\n"
            .formatted(Shell.bash(local, "command -v aws").strip(), endpoint()));
    String environment =
        """
        chmod +x aws
        export PATH=$PWD:$PATH AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_EC2_METADATA_DISABLED=true
        """
            .formatted(ACCESS_KEY, SECRET_KEY);
    String procedure =
        Manual.shellBlocks("docs/operating/s3.md").stream()
            .filter(block -> block.contains("list-object-versions"))
            .findFirst()
            .orElseThrow()
            .replace("train-data", bucket)
            .replaceFirst("uuid=\\S+", "uuid=" + uuid)
            .replaceFirst("since=\\S+", "since=" + since);
    return Shell.bash(local, environment + procedure);
  }

  /** Creates a file system in a new bucket of the same name. */
  private Mount createAndMount(String name, String... options) {
    createVersionedBucket(name);
    run("fs", "create", name, "--bucket", name, bucketOptions(), List.of(options)).ok();
    return SharedCluster.get().mount(name, "cache_size=0");
  }

  private Shell.Result recover(String bucket, String... arguments) {
    return run("recover", "s3://" + bucket, List.of(arguments), bucketOptions());
  }

  private void transfer(Object... command) {
    Shell.run(line(Checkout.CURVEFS, List.of(command), bucketOptions()).toArray()).ok();
  }

  private List<String> bucketOptions() {
    return List.of(
        "--endpoint", endpoint(), "--access-key", ACCESS_KEY, "--secret-key", SECRET_KEY);
  }

  private static String uuid(String fileSystem) {
    return json(run("fs", "info", fileSystem, "--json")).get("uuid").asString();
  }

  private static Shell.Result run(Object... command) {
    return SharedCluster.get().run(line(command));
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }

  private void createVersionedBucket(String bucket) {
    s3.createBucket(request -> request.bucket(bucket));
    enableVersioning(bucket);
  }

  private void enableVersioning(String bucket) {
    s3.putBucketVersioning(
        request ->
            request
                .bucket(bucket)
                .versioningConfiguration(to -> to.status(BucketVersioningStatus.ENABLED)));
  }

  private void put(String bucket, String key, String text) {
    s3.putObject(request -> request.bucket(bucket).key(key), RequestBody.fromString(text));
  }

  private void delete(String bucket, String key) {
    s3.deleteObject(request -> request.bucket(bucket).key(key));
  }

  private List<String> keys(String bucket, String prefix) {
    return s3
        .listObjectsV2Paginator(request -> request.bucket(bucket).prefix(prefix))
        .contents()
        .stream()
        .map(S3Object::key)
        .toList();
  }

  private List<ObjectVersion> versions(String bucket, String prefix) {
    return s3
        .listObjectVersionsPaginator(request -> request.bucket(bucket).prefix(prefix))
        .versions()
        .stream()
        .toList();
  }

  private List<DeleteMarkerEntry> deleteMarkers(String bucket, String prefix) {
    return s3
        .listObjectVersionsPaginator(request -> request.bucket(bucket).prefix(prefix))
        .deleteMarkers()
        .stream()
        .toList();
  }
}
