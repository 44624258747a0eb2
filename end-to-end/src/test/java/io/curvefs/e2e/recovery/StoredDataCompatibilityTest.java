package io.curvefs.e2e.recovery;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Daemon;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.objectstore.embedded.EmbeddedS3Options;
import io.curvefs.objectstore.embedded.EmbeddedS3Server;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.slice.FormatVersion;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Opens the sample that {@code make-sample} stored with each release, and those of {@code
 * make-cluster-sample}, and compares every file.
 */
@Tag("extended")
class StoredDataCompatibilityTest {
  private static final Path SAMPLES = Checkout.HOME.resolve("end-to-end/src/test/resources/stored");

  /** This release has no authentication, ACLs, quotas or backups in its sample. */
  private static final String FIRST_RELEASE = "615ea76";

  private static final List<String> WITHOUT_SNAPSHOTS =
      List.of(FIRST_RELEASE, "42136e6f", "01bde676");

  private static final List<String> WITHOUT_SITES =
      List.of(FIRST_RELEASE, "42136e6f", "01bde676", "494074ab");

  private static final List<String> WITHOUT_FORMAT_9 =
      List.of(FIRST_RELEASE, "42136e6f", "01bde676", "494074ab", "0e2e0457");

  private static final List<String> WITHOUT_FORMAT_10 =
      List.of(FIRST_RELEASE, "42136e6f", "01bde676", "494074ab", "0e2e0457", "acc89400");

  private static final List<String> WITHOUT_FORMAT_11 =
      List.of(
          FIRST_RELEASE, "42136e6f", "01bde676", "494074ab", "0e2e0457", "acc89400", "7fa650b2");

  private static final String LAST_WITHOUT_FORMAT_12 = "43db9f055";

  // The stored metadata refers to this directory and these ports.
  private static final Path ROOT = Path.of("/var/tmp/curvefs-sample");
  private static final int S3_PORT = 26900;
  private static final int META_PORT = 26700;
  private static final List<Integer> CLUSTER_PORTS = List.of(META_PORT, 26702, 26704);
  private static final String META = LocalClusterArguments.address(META_PORT);

  @TempDir Path work;
  private boolean hasTokens;

  /** Returns the commit of each release in the changelog. */
  static List<String> releases() throws IOException {
    String table = Files.readString(Checkout.HOME.resolve("docs/operating/upgrading.md"));
    List<String> releases =
        Files.readAllLines(Checkout.HOME.resolve("CHANGELOG.md")).stream()
            .filter(heading -> heading.startsWith("## ") && !heading.endsWith("(unreleased)"))
            .map(heading -> commitOf(heading.split(" ", -1)[1], table))
            .toList();
    assertThat(releases).contains(FIRST_RELEASE);
    return releases;
  }

  private static String commitOf(String version, String table) {
    Matcher row =
        Pattern.compile("[|] " + Pattern.quote(version) + " [|] (\\p{XDigit}{7,}) ").matcher(table);
    assertThat(row.find()).as("upgrading.md lists the commit of release %s", version).isTrue();
    return row.group(1);
  }

  @ParameterizedTest
  @MethodSource("releases")
  void everything_that_a_release_stored_is_readable(String release) throws IOException {
    EmbeddedS3Server s3 = unpack(release, release + ".tar.gz");
    try (s3) {
      Daemon metaserver =
          Daemon.start(
              work.resolve("metaserver.log"),
              "metaserver 1",
              LocalClusterArguments.metaserver(1, META_PORT, ROOT.resolve("meta")));
      try {
        checkBucket();
        checkVolume();
        if (!release.equals(FIRST_RELEASE)) {
          checkAclsQuotaAndBackup();
        }
        if (!WITHOUT_SNAPSHOTS.contains(release)) {
          checkSnapshotsAndAutomaticBackup();
        }
        if (!WITHOUT_SITES.contains(release)) {
          checkSiteMovedSourceAndDump();
        }
        if (!WITHOUT_FORMAT_9.contains(release)) {
          checkWritebackDirectoryAndSnapshotLimit();
        }
        if (!WITHOUT_FORMAT_10.contains(release)) {
          checkUploadedJournalAndOverwrittenContent();
          checkFormatHoldAndS3Client(
              !WITHOUT_FORMAT_11.contains(release) && !release.equals(LAST_WITHOUT_FORMAT_12));
        }
        if (!WITHOUT_FORMAT_11.contains(release)) {
          checkWriteIntentsAndHeldSpace();
          if (!release.equals(LAST_WITHOUT_FORMAT_12)) {
            checkOwnersAreCountedAfterTheHold();
          }
        }
        curvefs("umount", work.resolve("train")).ok(); // waits for the journal's upload
        curvefs("umount", work.resolve("fast")).ok();
      } finally {
        Shell.run(
            "umount", "-l", work.resolve("train"), work.resolve("fast"), work.resolve("held"));
        metaserver.kill();
      }
    } finally {
      Shell.run("rm", "-rf", ROOT).ok();
    }
  }

  /**
   * Server 3 lacks the later entries of every group. In 0.9's sample, it has also missed a split.
   */
  @ParameterizedTest
  @ValueSource(strings = {"01bde676", "e171f4534"})
  void a_server_that_lagged_under_a_release_catches_up_and_serves_every_file(String release)
      throws IOException {
    EmbeddedS3Server s3 = unpack(release, release + "-cluster.tar.gz");
    List<String> groups =
        LocalFiles.list(ROOT.resolve("meta1/groups")).stream()
            .map(directory -> directory.getFileName().toString())
            .filter(name -> name.matches("\\d+"))
            .toList();
    List<CompletableFuture<Daemon>> servers = Stream.of(1, 2, 3).map(this::startMember).toList();
    try (s3) {
      servers.forEach(CompletableFuture::join);
      awaitHealthy();
      for (int leader : List.of(1, 3)) {
        groups.forEach(group -> asAdmin("balance", "lead", group, "--on", "" + leader));
        curvefs("umount", mountAndCompare("train")).ok();
      }
      asAdmin("cluster", "check");
      assertThat(Shell.bash(ROOT, "find meta? -name 'damaged*'")).as("repaired replicas").isBlank();
      asAdmin("fsck", "train");
    } finally {
      Shell.run("umount", "-l", work.resolve("train"));
      servers.forEach(server -> server.thenAccept(Daemon::kill).exceptionally(e -> null).join());
      Shell.run("rm", "-rf", ROOT).ok();
    }
  }

  /** Starts a server in the background, because it may wait for the others. */
  private CompletableFuture<Daemon> startMember(int id) {
    List<String> arguments =
        line(
            LocalClusterArguments.metaserver(
                id, CLUSTER_PORTS.get(id - 1), ROOT.resolve("meta" + id)),
            LocalClusterArguments.peers(CLUSTER_PORTS));
    return CompletableFuture.supplyAsync(
        () -> Daemon.start(work.resolve("meta" + id + ".log"), "metaserver " + id, arguments),
        start -> new Thread(start).start());
  }

  private static void awaitHealthy() {
    Await.until(
        "all servers have caught up",
        Duration.ofMinutes(2),
        () ->
            curvefs("cluster", "--meta", META, "--token-file", ROOT.resolve("admin.token"))
                .out()
                .contains("\nhealthy"));
  }

  /** Unpacks a sample, and starts its object store. */
  private EmbeddedS3Server unpack(String release, String archive) throws IOException {
    Path sample = SAMPLES.resolve(archive);
    assertThat(sample).as("every release needs a sample: create it with make-sample").exists();
    hasTokens = !release.equals(FIRST_RELEASE);
    Shell.run("rm", "-rf", ROOT).ok(); // left by a run that was killed
    Shell.run("tar", "-C", ROOT.getParent(), "--xattrs", "-xzf", sample).ok();
    assertThat(ROOT.resolve("commit")).content().startsWith(release);
    return EmbeddedS3Server.start(
        EmbeddedS3Options.in(ROOT.resolve("s3"), "sample")
            .listeningOn("127.0.0.1", S3_PORT)
            .withKeys("sample", "sample-secret"));
  }

  private void checkBucket() throws IOException {
    Path train = mountAndCompare("train", "writeback", "writeback_dir=" + ROOT.resolve("journal"));
    Shell.bash(train, "sha256sum -c " + ROOT.resolve("journal.list"));
    asAdmin("trash", "restore", "train", "/removed");
    assertThat(train.resolve("removed/inside")).hasContent("gone");
  }

  private void checkVolume() throws IOException {
    mountAndCompare("fast");
    asAdmin("fsck", "fast");
  }

  private void checkAclsQuotaAndBackup() {
    for (String name : List.of("train", "fast")) {
      assertThat(Shell.bash(work.resolve(name), "getfacl -n tree/acl")).contains("user:1234:rw-");
    }
    assertThat(asAdmin("quota", "get", "train", "/tree")).containsPattern("\\b7(\\.0+)? GiB");
    curvefs("restore", ROOT.resolve("cluster.backup"), "--data-dir", work.resolve("restored")).ok();
  }

  private void checkSnapshotsAndAutomaticBackup() {
    Path train = work.resolve("train");
    Shell.bash(train, "sha256sum -c " + ROOT.resolve("snapshots.list"));
    assertThat(curvefs("snapshot", "list", train.resolve("versioned")).ok().out()).contains("v1");
    assertThatThrownBy(() -> Files.createFile(train.resolve("versioned.snapshots/v1/new")))
        .hasMessageContaining("Read-only file system");
    asAdmin(
        "recover",
        "s3://sample",
        "train",
        "--dry-run",
        "--endpoint",
        "http://127.0.0.1:" + S3_PORT,
        "--access-key",
        "sample",
        "--secret-key",
        "sample-secret");
  }

  private void checkSiteMovedSourceAndDump() {
    String moved = "http://localhost:" + S3_PORT;
    assertThat(asAdmin("site", "list", "--fs", "train")).contains("far", moved);
    assertThat(asAdmin("source", "list", "train")).contains("s3://sample/plain/", moved, "1234");
    // The sample's own cluster still owns the objects, so another one checks the dump.
    List<String> load =
        line(
            List.of("load", "loaded", ROOT.resolve("train.jsonl"), "--dry-run", "--take-over"),
            LocalClusterArguments.keys("sample", "sample-secret"));
    assertThat(SharedCluster.get().run(load).ok().out()).contains("21 files");
  }

  private void checkWritebackDirectoryAndSnapshotLimit() {
    assertThat(curvefs("writeback", "status", work.resolve("train/tree/deep"), "--json").ok().out())
        .containsIgnoringWhitespaces("\"enabled\":true");
    assertThat(asAdmin("quota", "get", "train", "/tree")).containsPattern("limit 3(\\.0+)? GiB");
  }

  private void checkUploadedJournalAndOverwrittenContent() throws IOException {
    Path train = work.resolve("train");
    curvefs("writeback", "wait", train.resolve("unsent"), "--timeout", "2m").ok();
    Shell.bash(train, "sha256sum -c " + ROOT.resolve("journal.list"));
    Path former = Files.createDirectory(train.resolve("former"));
    for (String name : List.of("rewrite-marked", "rewrite-unmarked")) {
      asAdmin("trash", "restore", "train", "/unsent/" + name, "--to", "/former");
      assertThat(former.resolve(name)).hasContent("%065535d\n%065535d\n".formatted(0, 1));
    }
  }

  /** The samples hold their own format version, and the start lifts a hold below 12. */
  private void checkFormatHoldAndS3Client(boolean isHeld) {
    JsonNode format = JsonMapper.shared().readTree(asAdmin("cluster", "format-version", "--json"));
    assertThat(format.path("format_version").asInt())
        .isEqualTo(isHeld ? 12 : FormatVersion.CURRENT);
    assertThat(format.has("format_hold")).isEqualTo(isHeld);
    assertThat(asAdmin("fs", "info", "sdk", "--json"))
        .containsIgnoringWhitespaces("\"s3_client\":\"sdk\"");
  }

  private void checkOwnersAreCountedAfterTheHold() {
    List<String> set =
        line(
            "quota",
            "set",
            "train",
            "--default-user",
            "--bytes=1T",
            "--meta",
            META,
            "--token-file",
            ROOT.resolve("admin.token"));
    assertThat(curvefs(set.toArray()).oneLineError()).contains("need format version 13");
    asAdmin("cluster", "format-version", "--release");
    // The sample's last mounts may still have their sessions, and confirm nothing.
    assertThat(curvefs(set.toArray()).exit()).isIn(0, 3);
    assertThat(asAdmin("quota", "check", "train"))
        .containsPattern("groups: (\\d+) of \\1 as counted");
  }

  /** A mount was killed while it overwrote two files, of which one is freed. */
  private void checkWriteIntentsAndHeldSpace() throws IOException {
    Path held = mount("held");
    Shell.bash(held, "sha256sum -c " + ROOT.resolve("held.list"));
    curvefs("umount", held).ok();
    JsonNode hold = heldSpace().path(0);
    assertThat(hold.path("held_bytes").asLong()).isGreaterThanOrEqualTo(1 << 20);
    asAdmin("fsck", "held");

    asAdmin("volume", "fence", "held", hold.path("host").asString());
    assertThat(heldSpace()).isEmpty();
  }

  private JsonNode heldSpace() {
    return JsonMapper.shared()
        .readTree(asAdmin("volume", "usage", "held", "--json"))
        .path("held_space");
  }

  private Path mount(String name, String... more) throws IOException {
    Path root = Files.createDirectories(work.resolve(name));
    List<String> options =
        line(
            "mount_wait=120",
            "cache_dir=" + work.resolve("cache"),
            "log_file=" + work.resolve(name + ".log"),
            hasTokens ? List.of("token_file=" + ROOT.resolve(name + ".token")) : List.of("noauth"),
            List.of(more));
    Shell.run(Checkout.MOUNT, META + "/" + name, root, "-o", String.join(",", options)).ok();
    return root;
  }

  private Path mountAndCompare(String name, String... more) throws IOException {
    Path root = mount(name, more);
    String compare = ". \"$0\" && list \"$1\" | diff -a \"$2\" -";
    Path expected = ROOT.resolve(name + ".list");
    Shell.run("bash", "-c", compare, SAMPLES.resolve("sample.sh"), root, expected).ok();
    return root;
  }

  private String asAdmin(String... command) {
    List<?> token =
        hasTokens ? List.of("--token-file", ROOT.resolve("admin.token")) : List.of("--no-auth");
    return curvefs(line(List.of(command), "--meta", META, token).toArray()).ok().out();
  }
}
