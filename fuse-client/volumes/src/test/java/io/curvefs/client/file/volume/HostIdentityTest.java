package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HostIdentityTest {
  private static final String FIRMWARE = "ec2a91d4-57b3-4c1e-8f60-2d9b7a3e5c18";

  @TempDir private Path root;

  private void write(String file, String line) throws IOException {
    Files.createDirectories(root.resolve(file).getParent());
    Files.writeString(root.resolve(file), line + "\n");
  }

  private HostIdentity boot(String machineId, String firmware) throws IOException {
    return boot(machineId, firmware, "node1");
  }

  private HostIdentity boot(String machineId, String firmware, String name) throws IOException {
    write("proc/sys/kernel/hostname", name);
    write("proc/sys/kernel/random/boot_id", "boot");
    write("etc/machine-id", machineId);
    write("sys/class/dmi/id/product_uuid", firmware);
    return HostIdentity.of(root);
  }

  @Test
  void a_stateless_node_is_recognized_by_its_firmware() throws IOException {
    assertThat(boot("b", FIRMWARE).machines()).contains(boot("a", FIRMWARE).machine());
  }

  @Test
  void hosts_that_share_an_image_or_a_placeholder_differ() throws IOException {
    assertThat(boot("a", FIRMWARE.replace('e', 'd')).machines())
        .doesNotContain(boot("a", FIRMWARE).machine());
    for (String shared : new String[] {"", "03000200-0400-0500-0006-000700080009"}) {
      assertThat(boot("b", shared).machines())
          .hasSize(1)
          .doesNotContain(boot("a", shared).machine());
    }
  }

  @Test
  void hosts_that_share_a_firmware_uuid_differ_by_their_names() throws IOException {
    assertThat(boot("b", FIRMWARE, "node2").machines())
        .doesNotContain(boot("a", FIRMWARE, "node1").machine());
  }

  @Test
  void unnamed_hosts_that_share_a_firmware_uuid_differ_by_their_machine_ids() throws IOException {
    for (String name : new String[] {"", "(none)", "localhost", "localhost.localdomain"}) {
      assertThat(boot("b", FIRMWARE, name).machines())
          .hasSize(1)
          .doesNotContain(boot("a", FIRMWARE, name).machine());
    }
  }

  @Test
  void the_id_of_release_0_8_is_recognized() throws IOException {
    assertThat(boot("a", FIRMWARE).machines()).contains("7953fe2a68b45e3a621e9d5aef49adcf");
  }

  @Test
  void a_boot_id_that_a_container_has_mounted_proves_no_reboot() throws IOException {
    write("proc/self/mountinfo", "9 8 0:5 /sys /proc/sys ro - proc proc rw");
    assertThat(boot("a", FIRMWARE).machines()).isNotEmpty();

    write(
        "proc/self/mountinfo",
        "9 8 0:6 /.lxc-boot-id /proc/sys/kernel/random/boot_id ro - tmpfs none rw");
    assertThat(boot("a", FIRMWARE).machines()).isEmpty();
  }
}
