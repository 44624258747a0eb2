package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HostIdentityTest {
  private static final String FIRMWARE = "ec2a91d4-57b3-4c1e-8f60-2d9b7a3e5c18";

  @TempDir private Path root;

  private void write(String file, String line) throws IOException {
    Files.createDirectories(root.resolve(file).getParent());
    Files.writeString(root.resolve(file), line + "\n");
  }

  @BeforeEach
  void addAdapter() throws IOException {
    adapter("eth0", "3c:ec:ef:00:00:01");
  }

  private void adapter(String name, String address) throws IOException {
    write("sys/class/net/" + name + "/device/vendor", "0x8086");
    write("sys/class/net/" + name + "/addr_assign_type", "0");
    write("sys/class/net/" + name + "/address", address);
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
    assertThat(boot("b", FIRMWARE).machine()).isNotEmpty().isEqualTo(boot("a", FIRMWARE).machine());
  }

  @Test
  void hosts_that_share_an_image_or_a_placeholder_differ() throws IOException {
    assertThat(boot("a", FIRMWARE.replace('e', 'd')).machine())
        .isNotEqualTo(boot("a", FIRMWARE).machine());
    for (String shared : new String[] {"", "03000200-0400-0500-0006-000700080009"}) {
      assertThat(boot("b", shared).machine())
          .isNotEmpty()
          .isNotEqualTo(boot("a", shared).machine());
    }
  }

  @Test
  void hosts_that_share_a_firmware_uuid_differ_by_their_names() throws IOException {
    assertThat(boot("b", FIRMWARE, "node2").machine())
        .isNotEqualTo(boot("a", FIRMWARE, "node1").machine());
  }

  @Test
  void unnamed_hosts_that_share_a_firmware_uuid_differ_by_their_machine_ids() throws IOException {
    for (String name : new String[] {"", "(none)", "localhost", "localhost.localdomain"}) {
      assertThat(boot("b", FIRMWARE, name).machine())
          .isNotEmpty()
          .isNotEqualTo(boot("a", FIRMWARE, name).machine());
    }
  }

  @Test
  void clones_with_the_same_disk_name_and_firmware_differ_by_their_adapters() throws IOException {
    adapter("eth1", "52:54:00:12:34:56");
    for (String firmware : new String[] {FIRMWARE, ""}) {
      adapter("eth0", "00:50:56:00:00:01");
      String original = boot("a", firmware).machine();
      assertThat(boot("a", firmware).machine()).isNotEmpty().isEqualTo(original);

      adapter("eth0", "00:50:56:00:00:02");
      assertThat(boot("a", firmware).machine()).isNotEmpty().isNotEqualTo(original);
    }
  }

  @Test
  void bridges_random_addresses_and_bonding_leave_the_id_unchanged() throws IOException {
    String before = boot("a", FIRMWARE).machine();
    write("sys/class/net/docker0/addr_assign_type", "0");
    write("sys/class/net/docker0/address", "02:42:00:00:00:07");
    adapter("usb0", "ae:11:22:33:44:55");
    write("sys/class/net/usb0/addr_assign_type", "1");
    write("sys/class/net/eth0/bonding_slave/perm_hwaddr", "3c:ec:ef:00:00:01");
    write("sys/class/net/eth0/addr_assign_type", "3");
    write("sys/class/net/eth0/address", "b6:00:00:00:00:09");

    assertThat(boot("a", FIRMWARE).machine()).isEqualTo(before);
  }

  @Test
  void a_host_that_cannot_be_told_from_its_clones_recognizes_no_reboot() throws IOException {
    adapter("eth0", "52:54:00:12:34:56");
    assertThat(boot("a", FIRMWARE).machine()).isNotEmpty();
    assertThat(boot("a", "").machine()).isEmpty();

    write("sys/class/net/eth0/addr_assign_type", "3");
    assertThat(boot("a", FIRMWARE).machine()).isEmpty();
  }

  @Test
  void a_boot_id_that_a_container_has_mounted_proves_no_reboot() throws IOException {
    write("proc/self/mountinfo", "9 8 0:5 /sys /proc/sys ro - proc proc rw");
    assertThat(boot("a", FIRMWARE).machine()).isNotEmpty();

    write(
        "proc/self/mountinfo",
        "9 8 0:6 /.lxc-boot-id /proc/sys/kernel/random/boot_id ro - tmpfs none rw");
    assertThat(boot("a", FIRMWARE).machine()).isEmpty();
  }
}
