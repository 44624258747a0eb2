package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.Daemon;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.ProcessLogs;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.tools.quickstart.QuickstartSettings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("extended")
class QuickstartTest {
  private static final String BUCKET = "curvefs-data";

  private Path directory;
  private Path mount;
  private Path data;

  @BeforeEach
  void prepare() throws IOException {
    directory = Files.createTempDirectory("curvefs-quickstart");
    mount = directory.resolve("mount");
    data = directory.resolve("data");
  }

  @AfterEach
  void stop() throws IOException {
    ProcessLogs.collect(directory);
    Shell.run(Checkout.CURVEFS, "stop", "--data", data, "--purge");
    Files.deleteIfExists(mount);
    Files.delete(directory);
  }

  private String quickstart() {
    return Shell.run(Checkout.CURVEFS, "quickstart", "--mount", mount, "--data", data).ok().out();
  }

  @Test
  @Covers({"quickstart", "stop"})
  void it_starts_what_is_missing_and_measures_and_stop_ends_all_of_it() throws IOException {
    String first = quickstart();
    assertThat(first)
        .contains("S3 store     started", "metaserver   started", "mount        started")
        .containsPattern("\nwrite +\\d+ ")
        .containsPattern("\ncold +\\d+ ")
        .containsPattern("\nwarm, page cache +\\d+ ")
        .contains("curvefs stop --data " + data);
    assertThat(Shell.bash(mount, "find . -type f | wc -l").strip()).isEqualTo("1003");
    assertThat(Shell.run(Checkout.CURVEFS, "writeback", "enable", mount).ok().out())
        .contains("write-back is enabled")
        .doesNotContain("no journal");
    Shell.run(Checkout.CURVEFS, "writeback", "disable", mount).ok();
    Files.writeString(mount.resolve("mine"), "kept");

    kill(MountControlClient.containing(mount).pid());
    kill(Long.parseLong(Files.readString(data.resolve("run/metaserver.pid")).strip()));
    String second = quickstart();
    assertThat(second)
        .contains("S3 store     already running", "metaserver   started", "mount        started")
        .contains("'quickstart' exists")
        .doesNotContainPattern("\nwrite +\\d+ ");
    assertThat(Files.readString(mount.resolve("mine"))).isEqualTo("kept");
    assertStoreIsClosed(first + second);

    openStore();
    assertThat(status("?list-type=2")).isEqualTo("200");
    String third = quickstart();
    assertThat(third).contains("has new keys", "S3 store     started", "mount        already");
    assertStoreIsClosed(third);
    Shell.bash(mount, "dd if=/dev/urandom of=large bs=1M count=2 conv=fsync status=none");

    assertThat(Shell.run(Checkout.CURVEFS, "stop", "--data", data).ok().out())
        .contains("mount        unmounted", "metaserver   stopped", "S3 store     stopped");
    assertThat(MountTable.at(mount)).isEmpty();
    assertThat(mount).as("where programs might go on writing").doesNotExist();
    assertThat(Shell.tryBash(directory, "pgrep -f " + data).out()).isEmpty();

    Path token = tokenFile();
    assertThat(token).as("without --purge").exists();

    // These have the same token, so that only their names tell them from the quickstart's file.
    List<Path> others =
        List.of(
            Files.copy(token, Path.of(token + "0")),
            Files.copy(token, token.resolveSibling("cluster-000000000000-metaserver-1")));
    try {
      Shell.run(Checkout.CURVEFS, "stop", "--data", data, "--purge").ok();
      assertThat(data).doesNotExist();
      assertThat(token).doesNotExist();
      assertThat(others).allMatch(Files::exists);
    } finally {
      for (Path other : others) {
        Files.deleteIfExists(other);
      }
    }
  }

  /** Returns the file in which the metaserver saves its token. */
  private Path tokenFile() throws IOException {
    ClusterKey key = new ClusterKey(DataDirectory.readKey(data.resolve("metaserver")).getKey());
    return Keyring.ofThisUser().fileFor("cluster-" + key + "-metaserver-1");
  }

  /** Restores the state that release 0.9 leaves: a running store that accepts any keys. */
  private void openStore() throws IOException {
    Path pidFile = data.resolve("run/s3.pid");
    kill(Long.parseLong(Files.readString(pidFile).strip()));
    Files.delete(data.resolve("s3-keys"));
    QuickstartSettings settings = QuickstartSettings.load(data).orElseThrow();
    List<String> store = LocalClusterArguments.s3(data.resolve("s3"), BUCKET, settings.s3Port());
    Daemon open =
        Daemon.start(
            data.resolve("logs/open.log"),
            "serving S3",
            LocalClusterArguments.line(store, "--no-auth"));
    Files.writeString(pidFile, open.pid() + "\n");
    String meta = "--meta=" + LocalClusterArguments.address(settings.metaPort());
    Shell.Result set =
        Shell.run(
            Checkout.CURVEFS,
            "fs",
            "set",
            "quickstart",
            "--access-key=quickstart",
            "--secret-key=quickstart",
            meta);
    assertThat(set.exit()).as("3 while the killed mount has a session: %s", set.err()).isIn(0, 3);
  }

  private void assertStoreIsClosed(String output) throws IOException {
    assertThat(Shell.bash(data, "stat -c %a s3-keys")).isEqualTo("600\n");
    String keys =
        Shell.bash(data, ". ./s3-keys; echo $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY").strip();
    assertThat(output + Shell.bash(data, "cat logs/*; pgrep -af " + data))
        .doesNotContain(keys.split(":", -1));
    String object =
        Shell.bash(
            data.resolve("s3").resolve(BUCKET), "find . -type f -size +100k -printf /%P -quit");
    for (String request : List.of("?list-type=2", object)) {
      assertThat(status(request)).isEqualTo("403");
      assertThat(status(request, signedWith("quickstart:quickstart"))).isEqualTo("403");
      assertThat(status(request, signedWith(keys))).isEqualTo("200");
    }
  }

  private static String[] signedWith(String keys) {
    return new String[] {
      "--aws-sigv4",
      "aws:amz:us-east-1:s3",
      "-u",
      keys,
      "-H",
      "x-amz-content-sha256:UNSIGNED-PAYLOAD"
    };
  }

  /** Returns the HTTP status of a GET request to the quickstart's bucket. */
  private String status(String request, String... options) throws IOException {
    int port = QuickstartSettings.load(data).orElseThrow().s3Port();
    String url = LocalClusterArguments.endpoint(port) + "/" + BUCKET + request;
    List<String> curl = List.of("curl", "-s", "--noproxy", "*", "-o/dev/null", "-w%{http_code}");
    return Shell.run(LocalClusterArguments.line(curl, List.of(options), url).toArray()).ok().out();
  }

  @Test
  void the_store_does_not_start_without_keys_unless_it_is_told_to() {
    assertThat(Shell.run(Checkout.CURVEFS, "s3", "--data", data, "--bucket", BUCKET).oneLineError())
        .contains("CURVEFS_SECRET_KEY=SECRET curvefs s3 --access-key KEY", "--no-auth");
    assertThat(data).doesNotExist();
  }

  private static void kill(long pid) {
    Mount.kill(ProcessHandle.of(pid).orElseThrow());
  }

  @Tag("long")
  @Test
  void after_a_stop_it_goes_on_with_what_was_there() throws IOException {
    quickstart();
    Files.writeString(mount.resolve("mine"), "kept");
    Shell.run(Checkout.CURVEFS, "stop", "--data", data).ok();

    assertThat(quickstart()).contains("S3 store     started", "'quickstart' exists");
    assertThat(Files.readString(mount.resolve("mine"))).isEqualTo("kept");
    assertThat(quickstart())
        .contains("S3 store     already running", "metaserver   already running")
        .contains("mount        already running");
  }

  @Test
  void a_mount_point_with_files_in_it_is_left_alone() throws IOException {
    Files.createDirectory(mount);
    Path file = Files.writeString(mount.resolve("mine"), "mine");

    assertThat(
            Shell.run(Checkout.CURVEFS, "quickstart", "--mount", mount, "--data", data)
                .oneLineError())
        .contains(mount + " is not empty", "--mount");
    assertThat(Shell.tryBash(directory, "pgrep -f " + data).out()).isEmpty();
    Files.delete(file);
    assertThat(data).doesNotExist();
  }

  @Test
  void a_failed_run_keeps_the_data_and_settings_of_an_earlier_one() throws IOException {
    Path object = Files.createFile(Files.createDirectories(data.resolve("s3")).resolve("object"));
    Path settings = data.resolve("quickstart.properties");
    Files.writeString(settings, "s3.port=1\nmetaserver.port=2\nmount=" + mount);

    assertThat(
            Shell.run(
                    Checkout.CURVEFS,
                    "quickstart",
                    "--mount",
                    Checkout.HOME.resolve("bin"),
                    "--data",
                    data)
                .oneLineError())
        .contains("is not empty");
    assertThat(object).exists();
    assertThat(settings).content().contains("mount=" + mount);
  }

  /** The first run fails late, because fusermount refuses a directory that belongs to root. */
  @Test
  @Tag("long")
  void without_root_a_failed_mount_leaves_only_logs_and_the_next_run_works(@TempDir Path scratch) {
    String script =
        """
        chmod 755 .
        mkdir dev package forbidden
        cp -r "$checkout"/{bin,libexec} package
        %s
        mount -n -t tmpfs dev dev
        mknod -m 666 dev/fuse c 10 229
        mount -n --bind dev/fuse /dev/fuse
        install -d -o 65534 home home/data home/data/cache
        touch home/data/cache/mine
        user() {
          setpriv --reuid 65534 --regid 65534 --clear-groups env -u XDG_CONFIG_HOME HOME="$PWD/home" "$@"
        }
        trap 'user package/bin/curvefs stop --data home/data' EXIT
        user package/bin/curvefs quickstart --data home/data --mount forbidden 2>&1 || echo "exit $?"
        echo left: $(ls home/data) $(ls home/data/cache/mine) $(pgrep -fc "$PWD/home/data") processes
        echo tokens: $(ls home/.config/curvefs/tokens.d | wc -l)
        user package/bin/curvefs quickstart --data home/data
        user stat -c 'owner %%u:%%g' home/curvefs
        setpriv --reuid 65534 --regid 65534 --groups 1234 chgrp 1234 home/curvefs
        user package/bin/curvefs quickstart --data home/data
        user stat --cached=never -c 'still mounted, with group %%g' home/curvefs
        """
            .formatted(Shell.EXPOSE_BUILD);
    String enter = "set -e; cd '%s'; checkout='%s'\n".formatted(scratch, Checkout.HOME);
    assertThat(Shell.inMountNamespace(enter + script).ok().out())
        .containsSubsequence(
            "the mount did not start",
            "exit 1",
            "left: cache logs home/data/cache/mine 0 processes",
            "tokens: 0",
            "warm, page cache",
            "owner 65534:65534",
            "still mounted, with group 1234",
            "mount        unmounted");
  }
}
