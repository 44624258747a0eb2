package io.curvefs.metaserver.node;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DataDirectoryCheckTest {
  @TempDir Path directory;

  private Path disk;
  private Path data;
  private Path fstab;
  private Path mounts;

  @BeforeEach
  void lay_out() throws IOException {
    directory = directory.toRealPath();
    disk = Files.createDirectory(directory.resolve("meta disk"));
    data = disk.resolve("curvefs");
    fstab = Files.writeString(directory.resolve("fstab"), "# /dev/sda1 / ext4\n/dev/sda1 / ext4\n");
    mounts = Files.writeString(directory.resolve("mounts"), "/dev/sda1 / ext4 rw 0 0\n");
  }

  private void require() throws IOException {
    DataDirectoryCheck.require(data, fstab, mounts);
  }

  private void formCluster() throws IOException {
    Files.createDirectories(data);
    Files.writeString(data.resolve("identity.properties"), "server.id=1\ncluster.uuid=some\n");
  }

  @Test
  void a_directory_that_is_missing_or_empty_or_only_begun_is_refused() throws IOException {
    assertThatThrownBy(this::require).hasMessageContainingAll(data.toString(), "is missing");
    Files.createDirectories(data.resolve("lost+found"));
    assertThatThrownBy(this::require)
        .hasMessageContainingAll(data.toString(), "holds no cluster data", "--established=false");
    Files.writeString(data.resolve("identity.properties"), "server.id=1\n");
    assertThatThrownBy(this::require).hasMessageContaining("holds no cluster data");
    formCluster();
    assertThatCode(this::require).doesNotThrowAnyException();
  }

  @Test
  void what_lies_below_a_disk_that_is_not_mounted_is_not_the_cluster() throws IOException {
    formCluster(); // by a start that nothing kept from it
    String point = disk.toString().replace(" ", "\\040");
    Files.writeString(fstab, "UUID=1 / ext4\nUUID=2\t" + point + "/  xfs defaults 0 2\n");
    assertThatThrownBy(this::require)
        .hasMessageContainingAll(disk + " is listed in /etc/fstab but not mounted", "mount it");
    Files.writeString(mounts, "/dev/sda1 / ext4 rw 0 0\n/dev/sdb1 " + point + " xfs rw 0 0\n");
    assertThatCode(this::require).doesNotThrowAnyException();
  }
}
