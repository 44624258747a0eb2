package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cli.clone.PerFileClone;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.fixture.TreeCommands;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** {@code curvefs import}. Each test has a source and a destination of its own. */
@Tag("extended")
@Timeout(300)
class ImportTest {
  private static final String SECRET = "import-secret-7d793037";

  private static Mount mount;
  private static int number;

  private MemoryS3Server s3;
  private MemoryBucket bucket;
  private final String bucketName = "datasets" + ++number;
  private final String url = "s3://" + bucketName + "/set";
  private Path destination = mount.path("imports/" + number);

  @BeforeAll
  static void mount() {
    // The long timeouts expose any entry that the job fails to invalidate in the kernel.
    mount =
        SharedCluster.get()
            .mount(
                SharedCluster.newFileSystem(Storage.BUCKET),
                "attr_timeout=600,entry_timeout=600,negative_timeout=600");
  }

  @AfterAll
  static void unmount() {
    mount.unmount();
  }

  @BeforeEach
  void startSource() throws IOException {
    s3 = MemoryS3Server.start();
    bucket = s3.bucket(bucketName);
    s3.requireKeys(S3Credentials.of("reader", SECRET));
  }

  @AfterEach
  void stopSource() {
    s3.close();
    assertThat(s3.writeRequests()).isEmpty();
  }

  private Shell.Result importWithKeys(Object... more) {
    List<Object> options = new ArrayList<>(List.of(more));
    options.addAll(
        List.of("--endpoint", s3.endpoint(), "--access-key", "reader", "--secret-key", SECRET));
    return run(options.toArray());
  }

  private Shell.Result run(Object... options) {
    List<Object> command = new ArrayList<>(List.of("import", url, destination));
    command.addAll(List.of(options));
    Shell.Result result = InProcessCommand.curvefs(command.toArray());
    assertThat(result.out() + result.err()).doesNotContain(SECRET);
    return result;
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.out());
  }

  private String contents() {
    return Shell.bash(destination, "grep -r '' . | LC_ALL=C sort | cat -v");
  }

  @Test
  void objects_are_read_in_place_and_a_refresh_keeps_local_writes() throws IOException {
    for (String name : List.of("a +%20ä/same", "changed", "old/gone", "open", "written")) {
      bucket.put("set/" + name, "1");
    }
    bucket.put("set2/other", "1");

    assertThat(importWithKeys().ok().out()).startsWith("imported 5 files (5 B) and 2 directories");
    assertThat(
            s3.requests().stream()
                .filter(LoggedS3Request::isObjectRead)
                .map(LoggedS3Request::key)
                .distinct())
        .as("the read check")
        .hasSize(1);
    assertThat(contents())
        .isEqualTo("./a +%20M-CM-$/same:1\n./changed:1\n./old/gone:1\n./open:1\n./written:1\n");

    Shell.bash(destination, "printf x >> written; test ! -e new");
    List.of("changed", "new", "open", "written").forEach(name -> bucket.put("set/" + name, "2"));
    bucket.delete("set/old/gone");
    JsonNode result;
    try (OutputStream open =
        Files.newOutputStream(destination.resolve("open"), StandardOpenOption.APPEND)) {
      open.write('y');
      result = json(run("--delete", "--json").ok());
    }

    assertThat(contents())
        .isEqualTo("./a +%20M-CM-$/same:1\n./changed:2\n./new:2\n./open:1y\n./written:1x\n");
    assertThat(destination.resolve("old")).doesNotExist();
    assertThat(result.get("complete").asBoolean()).isTrue();
    assertThat(List.of("added", "updated", "unchanged", "removed", "kept"))
        .map(what -> result.get("files_" + what).asInt())
        .containsExactly(1, 1, 1, 1, 2);
  }

  @Test
  void a_dry_run_registers_and_creates_nothing() {
    bucket.put("set/d/a.jpg", "1");
    bucket.put("set/d/b.txt", "1");

    assertThat(importWithKeys("--dry-run", "--include", "*.jpg").ok().out())
        .contains("would add d/a.jpg", "1 excluded")
        .doesNotContain("b.txt");

    assertThat(destination).doesNotExist();
    assertThat(sources()).doesNotContain(url);
  }

  private static String sources() {
    String meta = "--meta=" + SharedCluster.get().addresses();
    return InProcessCommand.curvefs("source", "list", mount.fileSystem(), meta).ok().out();
  }

  private void denyReads() {
    s3.beforeRequest(
        request -> {
          if (request.isObjectRead() && !request.key().endsWith("excluded")) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
  }

  @Test
  void keys_that_can_only_list_create_nothing_and_replace_no_stored_keys() {
    bucket.put("set/a-empty", "");
    bucket.putArchived("set/b-cold", new byte[1], "GLACIER");
    bucket.put("set/c-excluded", "1");
    bucket.put("set/data", "1");
    s3.limitPageSize(1);
    denyReads();
    assertThat(errorOf(importWithKeys("--archived", "--exclude", "*excluded")))
        .contains("cannot read " + url + "/data", "s3:GetObject");
    assertThat(destination).doesNotExist();
    assertThat(sources()).doesNotContain(bucketName + "/");

    bucket.delete("set/c-excluded");
    importWithKeys("--archived", "--no-read-check").ok();
    s3.requireKeys(S3Credentials.of("lister", SECRET));
    assertThat(errorOf(run("--access-key", "lister", "--secret-key", SECRET)))
        .contains("cannot read");

    s3.requireKeys(S3Credentials.of("reader", SECRET));
    s3.beforeRequest(request -> {});
    run("--archived").ok();
    assertThat(destination.resolve("data")).hasContent("1");
    assertThat(sources()).containsOnlyOnce(bucketName + "/");
  }

  @Test
  void credentials_that_only_the_command_has_can_be_supplied_to_the_running_mount(
      @TempDir Path home) throws IOException {
    bucket.put("set/data", "1");
    Path keys = home.resolve("credentials");
    Mount other = SharedCluster.get().unmounted(mount.fileSystem());
    Shell.run(
            "env",
            "-u",
            "AWS_ACCESS_KEY_ID",
            "-u",
            "AWS_PROFILE",
            "AWS_SHARED_CREDENTIALS_FILE=" + keys,
            "AWS_CONFIG_FILE=" + home.resolve("config"),
            Checkout.MOUNT,
            SharedCluster.get().addresses() + "/" + mount.fileSystem(),
            Files.createDirectories(other.root()),
            "-o",
            "cache_size=0,mount_wait=120,cache_dir=%s.cache,log_file=%s.log"
                .formatted(other.root(), other.root()))
        .ok();
    try {
      Object[] command = {
        "env",
        "AWS_ACCESS_KEY_ID=reader",
        "AWS_SECRET_ACCESS_KEY=" + SECRET,
        Checkout.CURVEFS,
        "import",
        url,
        other.path("chain"),
        "--endpoint",
        s3.endpoint()
      };
      assertThat(errorOf(Shell.run(command)))
          .contains("not those of your shell", "--access-key", keys.toString());
      assertThat(other.path("chain")).doesNotExist();

      Files.writeString(
          keys, "[default]\naws_access_key_id=reader\naws_secret_access_key=" + SECRET);
      Shell.run(command).ok();
      assertThat(other.path("chain/data")).hasContent("1");
    } finally {
      other.unmount();
    }
  }

  private static String errorOf(Shell.Result result) {
    assertThat(result.exit()).as("%s", result).isOne();
    return result.err();
  }

  @Test
  void the_markers_of_hadoop_and_s3fs_become_directories() {
    List.of(
            "_$folder$",
            "a",
            "a/_SUCCESS",
            "a_$folder$",
            "b_$folder$",
            "tmp",
            "tmp/x",
            "tmp_$folder$")
        .forEach(name -> bucket.put("set/" + name, ""));
    bucket.put("set/c", new byte[0], Map.of("content-type", "application/x-directory"));

    assertThat(importWithKeys("--exclude=tmp/").ok().out())
        .startsWith("imported 1 files (0 B) and 3 directories");
    assertThat(run("--exclude=tmp/", "--delete").ok().out())
        .startsWith("imported 0 files (0 B) and 0 directories");

    assertThat(Shell.bash(destination, "ls -dp * */* | LC_ALL=C sort"))
        .isEqualTo("a/\na/_SUCCESS\nb/\nc/\n");
  }

  @Test
  void requester_pays_is_stored_for_mounts_and_later_imports() {
    bucket.put("set/a", "paid");
    s3.beforeRequest(
        request -> {
          if (!"requester".equals(request.headers().get("x-amz-request-payer"))) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
    assertThat(importWithKeys().oneLineError()).contains("--requester-pays");

    importWithKeys("--requester-pays").ok();

    assertThat(destination.resolve("a")).hasContent("paid");
    assertThat(run().ok().out()).contains("1 unchanged");
    String meta = "--meta=" + SharedCluster.get().addresses();
    assertThat(InProcessCommand.curvefs("source", "list", mount.fileSystem(), meta).ok().out())
        .contains("keys, requester pays");
    assertThat(run("--anonymous").oneLineError()).contains("needs credentials");
    assertThat(run("--no-requester-pays").oneLineError()).contains("denied");
  }

  @Test
  void the_root_of_a_mount_can_be_the_destination() {
    bucket.put("set/top", "1");
    destination = mount.root();

    importWithKeys("--delete").ok();

    assertThat(mount.path("top")).hasContent("1");
  }

  @Test
  void every_skipped_object_is_listed_however_many_there_are() {
    for (int i = 0; i < 12_000; i++) {
      bucket.put("set//" + i, "");
    }
    bucket.putArchived("set/cold", new byte[1], "GLACIER");

    Shell.Result result = importWithKeys("--json");

    assertThat(result.exit()).isOne();
    assertThat(result.err().lines().filter(line -> line.contains("skipped: ")).count())
        .isEqualTo(12_001);
    assertThat(json(result).get("entries_skipped").asInt()).isEqualTo(12_001);
    run("--archived", "--include", "cold").ok();
    assertThat(destination.resolve("cold")).hasSize(1);
  }

  @Test
  void a_failed_listing_removes_nothing_and_a_full_quota_is_resumed() {
    for (int i = 0; i < 600; i++) {
      bucket.put("set/" + i, "1");
    }
    Shell.bash(mount.root(), "mkdir -p " + destination);
    String path = "/imports/" + destination.getFileName();
    TreeCommands.quota("set", mount, path, "--inodes", "300").ok();

    assertThat(importWithKeys().err()).contains("quota", "the same command resumes it");
    TreeCommands.quota("set", mount, path, "--inodes", "1000").ok();
    assertThat(json(run("--json").ok()).get("files_unchanged").asInt()).isEqualTo(256);

    s3.limitPageSize(100);
    s3.beforeRequest(
        request -> {
          if (request.query().containsKey("continuation-token")) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
    Shell.Result failed = run("--delete");
    assertThat(failed.exit()).isOne();
    assertThat(failed.err()).contains("AccessDenied", "incomplete");
    assertThat(Shell.bash(destination, "ls | wc -l")).isEqualTo("600\n");
  }

  @Test
  void a_mistake_is_explained_before_anything_is_created() {
    assertThat(importWithKeys().oneLineError()).contains("no objects under " + url + "/");
    assertThat(run("--endpoint", s3.endpoint(), "--anonymous").oneLineError()).contains("denied");
    assertThat(importWithKeys("--include", "[a").oneLineError()).contains("closing");
    assertThat(InProcessCommand.curvefs("import", url, "/proc/x").oneLineError())
        .contains("not in a CurveFS mount");

    assertThat(destination).doesNotExist();
  }

  @Test
  void filters_of_the_aws_command_select_and_delete_and_an_empty_selection_warns() {
    for (String key : new String[] {"d/a.jpg", "d/b.png", "d/c.txt"}) {
      bucket.put("set/" + key, "1");
    }

    assertThat(importWithKeys("--include", "set/d/*").ok().err()).contains("select no file", "'d/");
    assertThat(run("--exclude", "*", "--include", "*.{jpg,png}").ok().err())
        .doesNotContain("warning");
    assertThat(Shell.bash(destination, "echo d/*")).isEqualTo("d/a.jpg d/b.png\n");

    bucket.delete("set/d/a.jpg");
    bucket.delete("set/d/b.png");
    run("--delete", "--exclude=*", "--include=d/*", "--exclude=*g", "--include=*.png").ok();
    assertThat(Shell.bash(destination, "echo d/*")).isEqualTo("d/a.jpg d/c.txt\n");
  }

  @Test
  void copies_outlive_the_source_and_clones_say_that_they_need_it() throws IOException {
    bucket.put("set/plain", "plain");
    bucket.put("set/edited", "edited");
    Path top = destination;
    destination = top.resolve("set");
    importWithKeys().ok();
    Shell.bash(top, "printf E | dd of=set/edited conv=notrunc status=none; echo own > set/own");
    InProcessCommand.curvefs("snapshot", "create", destination, "v1").ok();

    for (String clone : List.of("clone", "recopied", "from-archive")) {
      assertThat(InProcessCommand.curvefs("clone", destination, top.resolve(clone)).ok().err())
          .contains("2 cloned files share imported data");
    }
    assertThat(new PerFileClone(destination, top.resolve("per-file"), 2).run(false)).isZero();
    Shell.bash(
        top,
        "cp -r set cp; cp -r clone cp-of-clone; cp -r set.snapshots/v1 cp-of-snapshot;"
            + " tar cf set.tar --format=pax -C set .");
    InProcessCommand.curvefs("copy", destination, top.resolve("copy")).ok();
    InProcessCommand.curvefs("copy", destination, top.resolve("recopied")).ok();
    InProcessCommand.curvefs("copy", top.resolve("set.tar"), top.resolve("from-archive")).ok();

    assertThat(importedBytes(top.resolve("per-file"))).isEqualTo(10);
    assertThat(InProcessCommand.curvefs("clone", top.resolve("cp"), top.resolve("own")).ok().err())
        .doesNotContain("imported");
    bucket.delete("set/plain");
    bucket.delete("set/edited");
    for (String copy :
        List.of("cp", "cp-of-clone", "cp-of-snapshot", "copy", "recopied", "from-archive")) {
      assertThat(importedBytes(top.resolve(copy))).as(copy).isZero();
      assertThat(Shell.bash(top.resolve(copy), "cat edited plain")).isEqualTo("Editedplain");
    }
  }

  private static long importedBytes(Path tree) {
    return json(InProcessCommand.curvefs("summary", tree, "--json").ok())
        .get("imported_bytes")
        .asLong();
  }
}
