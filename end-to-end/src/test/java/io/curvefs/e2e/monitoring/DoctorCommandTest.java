package io.curvefs.e2e.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** How {@code curvefs doctor} treats its arguments, its signals and the watched command. */
@Tag("extended")
@Timeout(300)
class DoctorCommandTest {
  private static Mount mount;

  @BeforeAll
  static void mount() {
    mount = SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.BUCKET));
  }

  @AfterAll
  static void unmount() {
    mount.unmount();
  }

  private static Shell.Result bash(Path directory, String script) {
    return Shell.tryBash(
        directory,
        "export curvefs='%s' mnt='%s'\n%s".formatted(Checkout.CURVEFS, mount.root(), script));
  }

  @Test
  void the_command_keeps_its_arguments_descriptors_environment_and_status(@TempDir Path dir) {
    Shell.Result result =
        bash(
            dir,
            """
        echo expanded > file
        unset CURVEFS_JAVA_FLAGS
        LC_ALL=C "$curvefs" doctor "$mnt" -- bash -c '
          cat - /dev/fd/6; printf "%q " "$@" $LC_ALL $CURVEFS_JAVA_FLAGS; echo data > "$mnt/small"; exit 7
        ' secret @file --json -- '' $'\\xff' <<< stdin 6<<< six
        """);
    assertThat(result.exit()).as(result.err()).isEqualTo(7);
    assertThat(result.out()).isEqualTo("stdin\nsix\n@file --json -- '' $'\\377' C ");
    assertThat(result.err()).containsPattern("writes +\\d+ +5 B").doesNotContain("secret");
  }

  @Test
  @Tag("long")
  void json_stays_parseable_through_output_signals_and_a_mount_restart(@TempDir Path dir) {
    Shell.Result result =
        bash(
            dir,
            """
        setsid -w "$curvefs" doctor "$mnt" --json -- bash -ec '
          echo noise
          "$curvefs" upgrade "$mnt"
          trap "" USR1 USR2 QUIT HUP
          for signal in USR1 USR2 QUIT HUP; do kill -$signal 0; done
          kill -TERM $PPID
          exec sleep 100'
        """);
    assertThat(result.exit()).as(result.err()).isEqualTo(143);
    assertThat(result.err()).contains("noise");
    JsonNode report = JsonMapper.shared().readTree(result.out());
    assertThat(report.path("notes").toString()).contains("restarted");
    assertThat(report.path("intervals")).isNotEmpty();
  }

  @Test
  void a_signal_ends_the_watch_with_a_report(@TempDir Path dir) {
    Shell.Result result =
        bash(
            dir,
            """
        mkfifo progress
        "$curvefs" doctor "$mnt" --duration 4m 2> progress &
        read -r < progress
        kill -TERM $!
        wait $!
        """);
    assertThat(result.ok().out()).contains("Nothing was read or written", "Page cache hits");
  }

  @Test
  void bad_arguments_fail_before_the_command_starts(@TempDir Path dir) {
    assertThat(bash(dir, "$curvefs doctor $mnt --html missing/page -- touch ran").oneLineError())
        .contains("missing/page");
    assertThat(dir.resolve("ran")).doesNotExist();
    assertThat(bash(dir, "$curvefs doctor $mnt --").err()).contains("no command follows");
    assertThat(bash(dir, "$curvefs doctor $mnt -- missing").err())
        .isEqualTo("curvefs: missing: command not found, or not executable\n");
    assertThat(InProcessCommand.curvefs("doctor", dir).oneLineError())
        .contains("not in a CurveFS mount");
    assertThat(InProcessCommand.curvefs("doctor", mount.root(), "--duration=0").oneLineError())
        .contains("not a duration");
  }
}
