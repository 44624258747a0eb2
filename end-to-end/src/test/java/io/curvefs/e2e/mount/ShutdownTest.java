package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A shutdown with fakes of systemd's commands. {@code packaging/trial} runs the real one. */
@Timeout(300)
@Tag("extended")
class ShutdownTest {
  @TempDir private Path directory;

  @ParameterizedTest
  @CsvSource({"stopping, UNUSED=1", "running, CURVEFS_CSI_VOLUME=volume"})
  void sigterm_uploads_the_journal_if_the_host_may_not_return(String state, String variable)
      throws IOException {
    Mount mount = terminateWithBacklog(state, variable, 5);

    assertThat(mount.log()).doesNotContain("are not uploaded");
    Mount other = SharedCluster.get().mount(mount.fileSystem());
    assertThat(other.path("checkpoint")).hasSameBinaryContentAs(directory.resolve("checkpoint"));
    other.unmount();
  }

  @Test
  void sigterm_on_a_running_host_leaves_the_journal_to_the_next_mount() throws IOException {
    assertThat(terminateWithBacklog("running", "UNUSED=1", 100).log()).contains("are not uploaded");
  }

  private Mount terminateWithBacklog(String state, String variable, int mib) throws IOException {
    program("systemctl", "echo " + state);
    Mount mount =
        SharedCluster.get()
            .unmounted(SharedCluster.newFileSystem(Storage.BUCKET), "writeback", "upload_limit=1M");
    mount.addEnvironment("PATH=" + directory + ":" + System.getenv("PATH"), variable);
    mount.mount();
    Shell.bash(
        directory,
        "head -c %dM /dev/urandom > checkpoint; cp checkpoint '%s'".formatted(mib, mount.root()));
    ProcessHandle supervisor = mount.supervisor();
    supervisor.destroy();
    Mount.awaitEnd(supervisor);
    return mount;
  }

  @Test
  void a_mount_from_fstab_stops_after_its_unmount_and_before_the_network() throws IOException {
    assertThat(scopeOfMount("mount", "remote-fs-pre.target"))
        .contains(
            "--scope",
            "--property=TimeoutStopSec=5min",
            "--property=After=network.target",
            "--property=After=curvefs-metaserver.service",
            "--property=Before=point.mount",
            "--property=OOMPolicy=continue")
        .doesNotContain("--expand-environment=no");
  }

  @Test
  void a_mount_unit_that_stops_after_the_network_is_left_out_of_the_order() throws IOException {
    assertThat(scopeOfMount("mount", "local-fs-pre.target"))
        .contains("--property=After=network.target")
        .doesNotContain("--property=Before=point.mount");
  }

  @Test
  void a_mount_that_a_job_starts_stays_in_the_cgroup_of_the_job() throws IOException {
    assertThat(scopeOfMount("job", "remote-fs-pre.target")).isEmpty();
  }

  /** Returns the arguments of the scope that the helper asks for. Nothing is mounted. */
  private List<String> scopeOfMount(String caller, String unitIsAfter) throws IOException {
    Path scope = Files.createFile(directory.resolve("scope"));
    program("systemctl", "echo After=" + unitIsAfter);
    program("systemd-escape", "echo point.mount");
    program("setsid", "echo mounted");
    program(
        "systemd-run",
        """
        [[ $* != *--expand-environment* ]] || exit 1 # as before systemd 254
        [ "${!#}" = true ] || { printf '%s\\n' "$@" > scope; echo mounted; }
        """);
    program("init", "mount -t tmpfs none /run && mkdir -p /run/systemd/system && \"$@\"");
    Files.createDirectory(directory.resolve("callers"));
    program("callers/" + caller, "PATH=$PWD:$PATH \"$@\" || exit");
    Shell.bash(
        directory,
        "unshare --mount --pid --fork --mount-proc ./init callers/%s '%s' %s"
            .formatted(caller, Checkout.MOUNT, "127.0.0.1:1/train point -o log_file=log"));
    return Files.readAllLines(scope);
  }

  private void program(String name, String script) throws IOException {
    Path file = Files.writeString(directory.resolve(name), "#!/bin/bash\n" + script + "\n");
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x"));
  }
}
