package io.curvefs.space.device.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.UnusableDeviceException;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.LoopDevice;
import io.curvefs.space.device.testing.SparseFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A loop device, of which /sys and /proc tell what they would tell of /dev/nbd0. */
@Tag("root")
class NbdMappingTest {
  private static final int BYTES = 16 << 20;

  @TempDir Path root;

  private Path nbd;
  private Path image;
  private LoopDevice loop;

  @BeforeEach
  void map() throws IOException {
    image = SparseFile.withSize(root.resolve("image"), BYTES);
    loop = LoopDevice.over(image);
    nbd = Files.createDirectories(root.resolve("sys/devices/virtual/block/nbd0"));
    Files.createDirectories(nbd.resolve("queue"));
    Files.writeString(nbd.resolve("queue/io_timeout"), "3600000\n");
    Files.writeString(nbd.resolve("pid"), "4711\n");
    namespace("pid:[4026531836]");
    leadsTo(nbd);
  }

  @AfterEach
  void unmap() {
    loop.close();
  }

  private void namespace(String name) throws IOException {
    Path link = root.resolve("proc/self/ns/pid");
    Files.createDirectories(link.getParent());
    Files.deleteIfExists(link);
    Files.createSymbolicLink(link, Path.of(name));
  }

  /** Has the loop device's number lead to a directory of /sys. */
  private void leadsTo(Path device) throws IOException {
    String number = Files.readString(Path.of("/sys/block", name(), "dev")).strip();
    Path link = root.resolve("sys/dev/block").resolve(number);
    Files.createDirectories(link.getParent());
    Files.deleteIfExists(link);
    Files.createSymbolicLink(link, device);
  }

  private String name() {
    return String.valueOf(loop.path().getFileName());
  }

  private void servedBy(String... command) throws IOException {
    Files.createDirectories(root.resolve("proc/4711"));
    Files.writeString(root.resolve("proc/4711/cmdline"), String.join("\0", command) + "\0");
  }

  private BlockDevice open() throws IOException {
    return LocalDevice.block(loop.uri(), loop.path(), DeviceOptions.DEFAULT, root);
  }

  private void check(boolean discards) throws IOException {
    try (BlockDevice device = open()) {
      device.write(Blocks.random(1 << 20, 1), 0);
      device.flush();
      assertThat(device.discard(0, 1 << 20)).isEqualTo(discards);
    }
    assertThat(SparseFile.allocated(image) < 1 << 20).isEqualTo(discards);
  }

  @Test
  void a_curve_volume_is_not_discarded() throws IOException {
    servedBy("/usr/bin/curve-nbd", "map", "--no-exclusive", "cbd:pool//vol_user_");
    check(false);
    servedBy("curve-nbd", "--timeout=120", "map", "--no-exclusive", "cbd:pool//vol_user_");
    check(false);
  }

  @Test
  void so_is_what_lies_on_one() throws IOException {
    servedBy("curve-nbd", "map", "cbd:pool//vol_user_", "--no-exclusive", "--timeout", "300");
    leadsTo(Files.createDirectory(nbd.resolve("nbd0p1")));
    check(false);
    Path logical = root.resolve("sys/devices/virtual/block/dm-0/slaves");
    Files.createSymbolicLink(Files.createDirectories(logical).resolve("nbd0"), nbd);
    leadsTo(logical.resolveSibling("."));
    check(false);
  }

  @Test
  void what_cannot_be_seen_from_a_container_may_be_one() throws IOException {
    servedBy("java"); // has that number in here
    namespace("pid:[4026532200]");
    check(false);
  }

  @Test
  void exports_of_other_servers_are_discarded() throws IOException {
    servedBy("nbd-client", "host", "/dev/nbd0");
    check(true);
  }

  @Test
  void any_device_can_be_said_to_take_no_discards() throws IOException {
    try (BlockDevice device =
        BlockDeviceFactory.open(loop.uri() + "?nodiscard", DeviceOptions.DEFAULT)) {
      assertThat(device.discard(0, 1 << 20)).isFalse();
    }
    String file = "file://" + image + "?direct&nodiscard";
    try (BlockDevice device = BlockDeviceFactory.open(file, DeviceOptions.DEFAULT)) {
      assertThat(device.discard(0, 1 << 20)).isFalse();
    }
    BlockDeviceFactory.open(loop.uri() + "?direct", DeviceOptions.DEFAULT).close();
    assertThatThrownBy(
            () -> BlockDeviceFactory.open(loop.uri() + "?nodiscards", DeviceOptions.DEFAULT))
        .hasMessageContaining("'?nodiscard' and nothing else");
  }

  @Test
  void only_a_curve_mapping_that_is_known_to_be_exclusive_is_refused() throws IOException {
    servedBy("curve-nbd", "map", "--no-exclusive", "cbd:pool//vol_user_");
    open().close();
    servedBy("nbd-client", "host", "/dev/nbd0");
    open().close();
    servedBy("curve-nbd", "map", "cbd:pool//vol_user_");
    assertThatThrownBy(this::open)
        .isInstanceOf(UnusableDeviceException.class)
        .hasMessageContainingAll(loop.uri(), "--no-exclusive");
    leadsTo(Files.createDirectory(nbd.resolve("nbd0p1")));
    assertThatThrownBy(this::open).isInstanceOf(UnusableDeviceException.class);
    namespace("pid:[4026532200]");
    open().close();
  }

  @Test
  void a_successful_write_stays_unanswered_if_the_kernel_may_have_sent_it_twice()
      throws IOException {
    servedBy("nbd-client", "host", "/dev/nbd0");
    assertThat(unansweredCopies()).isEmpty();

    Files.writeString(nbd.resolve("queue/io_timeout"), "10\n");
    assertThat(unansweredCopies()).hasSize(2).noneMatch(BooleanSupplier::getAsBoolean);

    Files.delete(nbd.resolve("pid"));
    assertThat(unansweredCopies()).as("on another driver").isEmpty();
  }

  private List<BooleanSupplier> unansweredCopies() throws IOException {
    List<BooleanSupplier> copies = new ArrayList<>();
    try (BlockDevice device = open()) {
      device.write(Blocks.random(1 << 20, 1), 0, copies::add);
      assertThat(device.discard(0, 1 << 20, copies::add)).isTrue();
    }
    return copies;
  }
}
