package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** {@code curvefs mount SOURCE DIR -- COMMAND}, and the signals that schedulers send. */
@Timeout(300)
@Tag("extended")
class MountForCommandTest {
  private static final String PRELUDE =
      """
      set -eu
      parent() { echo $(ps -o ppid= "$1"); }
      worker() { getfattr --absolute-names --only-values -n curvefs.pid "$MNT"; }
      """;

  private static Cluster cluster;
  private static Mount ordinary;

  @TempDir Path directory;

  @BeforeAll
  static void start() {
    cluster = SharedCluster.get();
    ordinary = cluster.mount(SharedCluster.newFileSystem());
  }

  private Shell.Result run(String options, String job) throws IOException {
    return run(cluster, ordinary.fileSystem(), options, job);
  }

  /** Runs a script as the command, and waits for all processes that share its standard error. */
  private Shell.Result run(Cluster servers, String fileSystem, String options, String job)
      throws IOException {
    Mount mount = servers.unmounted(fileSystem);
    Files.createDirectories(mount.root());
    Files.writeString(directory.resolve("job"), PRELUDE + job);
    String script =
        """
        export MNT=%s LC_ALL=C
        exec 3>&1
        setsid -w env --default-signal %s mount %s/%s $MNT -o cache_dir=$PWD/cache,log_file=$MNT.log,mount_wait=120 -o %s \\
          -- bash job -f 'a b' '' --help <<< input 2>&1 >&3 | cat >&2
        """;
    Shell.Result result =
        Shell.tryBash(
            directory,
            script.formatted(
                mount.root(), Checkout.CURVEFS, servers.addresses(), fileSystem, options));
    assertThat(mount.isMounted()).as("mounted after %s", result).isFalse();
    assertThat(mount.root()).isEmptyDirectory();
    return result;
  }

  @Test
  void an_ordinary_mount_ignores_sigusr1_and_sigusr2() throws IOException {
    long worker = ordinary.pid();
    long supervisor = ordinary.supervisor().pid();

    Shell.bash(
        directory, "for s in USR1 USR2; do kill -$s %d %d; done".formatted(supervisor, worker));

    Files.writeString(ordinary.path("after-signals"), "data");
    assertThat(ordinary.pid()).isEqualTo(worker);
  }

  @Test
  void the_command_gets_signals_and_its_checkpoint_is_saved() throws IOException {
    Shell.Result result =
        run(
            "writeback",
            """
            printf '[%s]' "$@" "$(cat)" "$LC_ALL"
            first=$(worker) && supervisor=$(parent $first)
            for signal in HUP INT TERM USR1 USR2 ALRM XCPU; do
              received=
              trap received=1 $signal
              kill -$signal $first $supervisor $(parent $supervisor) $PPID
              until [ "$received" ]; do sleep 0.05; done
            done
            [ $(worker) = $first ]
            seq 500000 > $MNT/temporary && rm $MNT/temporary
            mkdir -p $MNT/run && head -c 5000000 /dev/zero > $MNT/run/checkpoint
            exit 7
            """);

    assertThat(result.exit()).as(result.err()).isEqualTo(7);
    assertThat(result.out()).isEqualTo("[-f][a b][][--help][input][C]");
    assertThat(Files.readAllBytes(ordinary.path("run/checkpoint"))).hasSize(5_000_000);
  }

  @Test
  void the_command_does_not_run_if_the_mount_fails() throws IOException {
    Shell.Result result = run("cache_size=much", "echo started");

    assertThat(result.exit()).isEqualTo(32);
    assertThat(result.oneLineError()).contains("cache_size");
    assertThat(result.out()).isEmpty();
  }

  @Test
  @Tag("long")
  void a_loss_that_the_command_ignores_is_a_failure_also_after_a_restart() throws IOException {
    try (Cluster own = new Cluster(1)) {
      own.createFileSystem("lossy");
      String loseAtClose =
          """
          kill -STOP %1$d
          python3 -c "import os; os.write(os.open('$MNT/f', os.O_WRONLY | os.O_CREAT), bytes(1 << 20))"
          until grep -q 'are lost' $MNT.log; do sleep 0.1; done
          kill -CONT %1$d
          kill -KILL $(worker)
          """;

      Shell.Result result =
          run(own, "lossy", "s3_timeout=3", loseAtClose.formatted(own.s3().pid()));

      assertThat(result.exit()).isEqualTo(74);
      assertThat(result.err()).contains("status 0, but data", ".log");
    }
  }

  @Test
  @Tag("long")
  void a_dead_mount_is_a_failure_and_is_detached() throws IOException {
    assertThat(run("norestart", "kill -KILL $(worker)").exit()).isEqualTo(74);
  }

  @Test
  @Tag("long")
  void a_restarted_worker_saves_the_open_file_of_a_remaining_process() throws IOException {
    Shell.Result result =
        run(
            "rw",
            """
            kill -KILL $(worker)
            mkfifo written
            python3 -c "
            import os
            os.write(os.open('$MNT/open', os.O_WRONLY | os.O_CREAT), b'data')
            open('written', 'w').close()
            os.system('tail --pid=$PPID -f /dev/null')" &
            cat written
            kill -TERM $$
            """);

    assertThat(result.exit()).as(result.err()).isEqualTo(143);
    assertThat(ordinary.path("open")).hasContent("data");
  }

  @Test
  @Tag("long")
  void the_mount_lasts_as_long_as_a_command_whose_parent_was_killed() throws IOException {
    String job = "kill -KILL $PPID; %s upgrade $MNT; echo data > $MNT/orphan";

    assertThat(run("rw", job.formatted(Checkout.CURVEFS)).exit()).isEqualTo(137);
    assertThat(ordinary.path("orphan")).hasContent("data");
  }
}
