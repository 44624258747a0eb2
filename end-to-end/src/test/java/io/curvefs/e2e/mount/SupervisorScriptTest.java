package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Runs the supervisor with scripted workers, and with a shorter timeout for each read. */
@Timeout(300)
@Tag("extended")
class SupervisorScriptTest {
  private static final String SUPERVISOR = Checkout.HOME + "/libexec/supervise-mount";

  @TempDir Path directory;

  /** Runs a Python program as the worker. Its silence counts 20 times: the limit is one second. */
  private Shell.Result supervise(String worker) throws IOException {
    Files.writeString(
        directory.resolve("worker.py"),
        """
        import fcntl, os, signal, subprocess, termios, time
        def send(message): os.write(7, f' {message}\\n\\n'.encode())
        def await_timeouts(count, pause=lambda: time.sleep(0.01)):  # of the supervisor's reads
            while any(fcntl.ioctl(7, termios.FIONREAD, bytes(4))): pause()
            end = os.path.getsize('timeouts') + count
            while os.path.getsize('timeouts') < end: pause()
        signal.signal(signal.SIGQUIT, lambda *_: print('thread dump', flush=True))
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGQUIT])  # blocked in Java's children
        """
            + worker);
    String script =
        """
        mkdir bin libexec
        sed 's/ -t 1 / -t 0.05 /; s/^dump_seconds=3/dump_seconds=60/' '%s' > libexec/supervise-mount
        touch timeouts; sed -i "/^watch_worker() {/a echo >> '$PWD/timeouts'" libexec/supervise-mount
        echo "exec python3 $PWD/worker.py" > bin/mount.curvefs
        CURVEFS_HANG_SECONDS=20 bash "$PWD/libexec/supervise-mount" '' "$PWD/mount"
        exit
        """;
    return Shell.tryBash(directory, script.formatted(SUPERVISOR));
  }

  @Test
  void a_silent_worker_is_killed_with_its_children_after_a_thread_dump() throws IOException {
    Shell.Result result =
        supervise(
            """
            child = subprocess.Popen('sleep 100; echo survived', shell=True, pass_fds=[7])
            send('heartbeat')
            child.wait()
            """);
    assertThat(result.exit()).isEqualTo(137);
    assertThat(result.out().lines()).containsExactly("thread dump");
  }

  @Test
  void a_runnable_worker_gets_more_time() throws IOException {
    String worker =
        """
        send('heartbeat')
        await_timeouts(25, pause=lambda: None)
        """;
    assertThat(supervise(worker).ok().err()).isEmpty();
  }

  @Test
  void the_time_for_which_the_supervisor_was_frozen_does_not_count() throws IOException {
    String worker =
        """
        send('heartbeat')
        await_timeouts(1)
        os.kill(os.getppid(), signal.SIGSTOP)
        time.sleep(2)
        os.kill(os.getppid(), signal.SIGCONT)
        await_timeouts(2)
        """;
    assertThat(supervise(worker).ok().err()).isEmpty();
  }

  @Test
  void messages_that_arrive_as_a_read_times_out_stay_intact() {
    String script =
        """
        set +e
        eval "$(sed -n '/^receive()/,/^}/ { s/ -t 1 / -t 0.001 /; p; }' '%s')"
        python3 -c "
        import os, time
        for i in range(3000):
          os.write(1, b' serving 42\\n')
          time.sleep(0.0007 + i %% 60 / 1e5)
        " | while receive 0; do echo "$message,$detail"; done
        """;
    assertThat(Shell.bash(directory, script.formatted(SUPERVISOR)).lines())
        .containsOnly("serving,42")
        .hasSize(3000);
  }
}
