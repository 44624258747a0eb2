package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** During an outage a process waits, survives the signals that it handles, and can be killed. */
@Timeout(300)
@Tag("extended")
class SignalsDuringOutageTest {
  private static final String PROGRAM =
      """
      import ctypes, fcntl, os, signal, sys
      libc = ctypes.CDLL(None, use_errno=True)
      os.chdir(sys.argv[1])
      name = sys.argv[2]
      signal.signal(signal.SIGUSR1, lambda *_: None)
      fd = os.open(name, os.O_RDWR | os.O_CREAT)
      print('ready', flush=True); input()
      if name == 'read': os.read(fd, 100)
      if name == 'mkdir': os.mkdir('directory')
      if name == 'lock': fcntl.flock(fd, fcntl.LOCK_EX)
      if name in ('fsync', 'close', 'dirty', 'survivor'): os.write(fd, b'data')
      if name == 'fsync': os.fsync(fd)
      if name == 'close': os.close(fd)
      if name == 'dirty': input()
      if name == 'survivor': sys.exit(libc.fsync(fd)) # Python would retry an EINTR
      """;

  @Test
  void kill_ends_a_process_whatever_it_waits_for_and_a_handled_signal_fails_no_call()
      throws Exception {
    try (Cluster cluster = new Cluster(1)) {
      cluster.createFileSystem("fs");
      Mount mount = cluster.mount("fs", "cache_size=0");
      Shell.bash(mount.root(), "echo cold > read; sync read");
      mount.dropCaches();
      Map<String, Process> processes = new LinkedHashMap<>();
      try {
        for (String name :
            List.of("survivor", "read", "fsync", "close", "dirty", "lock", "mkdir")) {
          Process process =
              new ProcessBuilder("python3", "-c", PROGRAM, mount.root().toString(), name)
                  .redirectErrorStream(true)
                  .start();
          processes.put(name, process);
          assertThat(process.inputReader(StandardCharsets.UTF_8).readLine()).isEqualTo("ready");
        }
        signal("STOP", cluster.s3().pid(), cluster.metaserver(1).pid());
        for (Process process : processes.values()) {
          process.getOutputStream().write('\n');
          process.getOutputStream().flush();
        }
        Process survivor = processes.get("survivor");
        assertThat(survivor.waitFor(2, TimeUnit.SECONDS)).isFalse();
        signal("USR1", survivor.pid());

        for (Map.Entry<String, Process> each : processes.entrySet()) {
          if (!each.getKey().equals("survivor")) {
            assertThat(each.getValue().isAlive()).as("%s waits", each.getKey()).isTrue();
            signal(each.getKey().equals("close") ? "TERM" : "KILL", each.getValue().pid());
          }
        }
        for (Map.Entry<String, Process> each : processes.entrySet()) {
          if (!each.getKey().equals("survivor")) {
            assertThat(each.getValue().waitFor(60, TimeUnit.SECONDS))
                .as("%s ends", each.getKey())
                .isTrue();
          }
        }
        assertThat(survivor.isAlive()).isTrue();

        signal("CONT", cluster.s3().pid(), cluster.metaserver(1).pid());
        assertThat(survivor.waitFor()).isZero();
        assertThat(Shell.bash(mount.root(), "flock -w 60 lock cat survivor read"))
            .isEqualTo("datacold\n");
      } finally {
        processes.values().forEach(Process::destroyForcibly);
      }
    }
  }

  private static void signal(String name, long... pids) {
    for (long pid : pids) {
      Shell.run("kill", "-" + name, pid).ok();
    }
  }
}
