package io.curvefs.client.control;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HostPathResolverTest {
  @TempDir private Path host;

  private MountTable.MountEntry mount(String point, String root) throws IOException {
    return new MountTable.MountEntry(
        Files.createDirectories(host.resolve(point)), "fuse.curvefs", "fs", "0:9", root);
  }

  /** Unlike Java, ln keeps the redundant slashes of a target. */
  private void link(String name, String target) throws Exception {
    assertThat(new ProcessBuilder("ln", "-s", target, host + "/" + name).start().waitFor())
        .isZero();
  }

  @Test
  void dot_dot_after_a_link_leads_to_the_parent_of_its_target() throws Exception {
    MountTable.MountEntry mount = mount("mnt", "/");
    Files.createDirectories(host.resolve("mnt/runs/7/config"));
    link("mnt/current", "runs//7/config/");
    link("latest", host + "/mnt/runs/..//current/");
    link("loop", "loop");
    HostPathResolver paths = new HostPathResolver(mount, List.of(mount));

    assertThat(paths.inMount(host + "/mnt/current/../shards")).isEqualTo("/runs/7/shards");
    assertThat(paths.inMount(host + "/latest/./../..")).isEqualTo("/runs");
    assertThat(paths.inMount(host + "/loop/../mnt")).isNull();
    assertThat(MountTable.containing(List.of(mount), host.resolve("latest/.."))).contains(mount);
  }

  @Test
  void links_and_bind_mounts_lead_into_the_mount_but_not_beyond_a_bound_directory()
      throws Exception {
    List<MountTable.MountEntry> table = List.of(mount("mnt", "/"), mount("bound", "/set"));
    link("data", "bound");
    HostPathResolver whole = new HostPathResolver(table.get(0), table);
    HostPathResolver part = new HostPathResolver(table.get(1), table);

    assertThat(whole.inMount(host + "/data/new/f\udcff")).isEqualTo("/set/new/f\udcff");
    assertThat(whole.inMount(host + "/bound/../mnt")).isEqualTo("/");
    assertThat(part.inMount(host + "/mnt/set/f")).isEqualTo("/f");
    assertThat(part.inMount(host + "/mnt/set2/f")).isNull();
  }
}
