package io.curvefs.admin.volume;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.format.VolumeHeader;
import io.curvefs.space.format.VolumeHeaderOperations;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Two commands at once make a file system of the same device. */
class VolumeDeviceFormatterTest {
  private static final UUID ONE = new UUID(1, 1);
  private static final UUID OTHER = new UUID(1, 2);

  @TempDir Path directory;
  private String uri;

  @BeforeEach
  void makeDevice() throws IOException {
    Path file = directory.resolve("volume");
    try (RandomAccessFile device = new RandomAccessFile(file.toFile(), "rw")) {
      device.setLength(VolumeDeviceFormatter.BYTES_MIN);
    }
    uri = "file://" + file;
  }

  private static FileSystem format(VolumeDeviceFormatter devices, UUID uuid) throws IOException {
    List<Volume> volumes = devices.format(uuid, 1, "default", false, leftover -> true);
    return FileSystem.newBuilder()
        .setUuid(uuid.toString())
        .setVolumeStorage(VolumeStorage.newBuilder().addAllVolumes(volumes))
        .build();
  }

  private Optional<UUID> owner() throws IOException {
    try (BlockDevice device = BlockDeviceFactory.open(uri, DeviceOptions.DEFAULT)) {
      return VolumeHeaderOperations.readHeader(device).map(VolumeHeader::fileSystem);
    }
  }

  @Test
  void who_came_later_and_is_refused_gives_the_first_its_header_back() throws IOException {
    try (VolumeDeviceFormatter first = VolumeDeviceFormatter.open(List.of(uri));
        VolumeDeviceFormatter second = VolumeDeviceFormatter.open(List.of(uri))) {
      FileSystem made = format(first, ONE);
      format(second, OTHER);
      second.rollBack(List.of(made));
    }
    assertThat(owner()).contains(ONE);
  }

  @Test
  void who_came_first_and_is_refused_leaves_the_header_of_the_second() throws IOException {
    try (VolumeDeviceFormatter first = VolumeDeviceFormatter.open(List.of(uri));
        VolumeDeviceFormatter second = VolumeDeviceFormatter.open(List.of(uri))) {
      format(first, ONE);
      FileSystem made = format(second, OTHER);
      first.rollBack(List.of(made));
    }
    assertThat(owner()).contains(OTHER);
  }

  @Test
  void of_two_that_format_a_device_at_the_same_moment_one_has_it() throws IOException {
    try (VolumeDeviceFormatter first = VolumeDeviceFormatter.open(List.of(uri));
        VolumeDeviceFormatter second = VolumeDeviceFormatter.open(List.of(uri))) {
      format(first, ONE);
      format(second, OTHER); // had looked before
      assertThatThrownBy(first::requireNoConcurrentFormat)
          .hasMessageContaining("by another command");
      first.rollBack(List.of());
      second.requireNoConcurrentFormat();
    }
    assertThat(owner()).contains(OTHER);
  }

  @Test
  void a_device_that_nobody_has_taken_looks_unused_again() throws IOException {
    try (VolumeDeviceFormatter devices = VolumeDeviceFormatter.open(List.of(uri))) {
      format(devices, ONE);
      devices.rollBack(List.of());
    }
    assertThat(owner()).isEmpty();
  }
}
