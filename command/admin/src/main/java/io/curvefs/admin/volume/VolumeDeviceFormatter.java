package io.curvefs.admin.volume;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Volume;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.format.VolumeHeader;
import io.curvefs.space.format.VolumeHeaderOperations;
import io.curvefs.space.format.VolumeHeaderOperations.OverwriteMode;
import io.curvefs.space.format.VolumeRejectedException;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;

/**
 * Formats devices as volumes of a file system. All devices are checked before the first is written.
 * Formatting can be rolled back until the volumes are registered with the file system.
 *
 * <p>At most one of two concurrent commands keeps a device.
 */
final class VolumeDeviceFormatter implements AutoCloseable {
  /** The minimum size: a header and one full block group. */
  static final long BYTES_MIN =
      VolumeLayout.HEADER_BYTES + (long) VolumeLayout.GROUP_BLOCKS * VolumeLayout.BLOCK_BYTES;

  /**
   * Only milliseconds pass between checking that a device is unused and writing its header. The
   * writer then waits for this longer time, and owns the device if the header is still its own;
   * later commands find the device in use. (M. Fischer's algorithm, in L. Lamport, A Fast Mutual
   * Exclusion Algorithm, 1987)
   */
  private static final Duration RACE_WINDOW = Duration.ofMillis(500);

  private final Map<String, BlockDevice> devices = new LinkedHashMap<>();
  private final List<FormattedDevice> formatted = new ArrayList<>();

  /**
   * A device whose header was written.
   *
   * @param before the previous header, which may belong to a concurrent command and still become a
   *     volume
   */
  private record FormattedDevice(
      BlockDevice device, VolumeHeader header, Optional<VolumeHeader> before) {}

  private VolumeDeviceFormatter() {}

  /**
   * Opens the devices.
   *
   * @throws IOException if one cannot be opened or is too small
   */
  static VolumeDeviceFormatter open(List<String> uris) throws IOException {
    VolumeDeviceFormatter opened = new VolumeDeviceFormatter();
    try {
      for (String uri : uris) {
        if (opened.devices.containsKey(uri)) {
          throw new IllegalArgumentException("volume " + uri + " is listed twice: list it once");
        }
        BlockDevice device = BlockDeviceFactory.open(uri, DeviceOptions.DEFAULT.onlyUnused());
        opened.devices.put(uri, device);
        if (device.size() < BYTES_MIN) {
          throw new IOException(
              device.name()
                  + " has only "
                  + ByteSize.text(device.size())
                  + ": a volume needs at least "
                  + ByteSize.text(BYTES_MIN)
                  + " for its header and one block group; enlarge it first");
        }
      }
      return opened;
    } catch (IOException | RuntimeException e) {
      opened.close();
      throw e;
    }
  }

  /**
   * Rejects devices that a file system of this cluster uses, even with {@code --force}.
   *
   * @param known all file systems of the cluster
   * @param leftovers matches headers left by earlier attempts, which do not count as in use
   */
  void requireUnused(List<FileSystem> known, Predicate<VolumeHeader> leftovers) throws IOException {
    for (BlockDevice device : devices.values()) {
      Optional<VolumeHeader> found = VolumeHeaderOperations.readHeader(device);
      if (found.isEmpty() || leftovers.test(found.get())) {
        continue;
      }
      VolumeHeader header = found.get();
      for (FileSystem fileSystem : known) {
        if (fileSystem.getUuid().equals(header.fileSystem().toString())) {
          throw new IOException(
              ("%s is already volume %s of file system '%s': use another device. If that volume"
                      + " has moved to this address, record that with 'curvefs volume set'")
                  .formatted(device.name(), header.number(), fileSystem.getName()));
        }
      }
    }
  }

  /**
   * Writes the headers, in the order in which the devices were given.
   *
   * @param firstNumber the number of the first volume; the others are numbered consecutively
   * @param force overwrite any existing data
   * @param leftovers matches headers that may be overwritten without {@code force}
   * @return the volumes to register with the coordinator
   */
  List<Volume> format(
      UUID fileSystem,
      int firstNumber,
      String poolSet,
      boolean force,
      Predicate<VolumeHeader> leftovers)
      throws IOException {
    List<Volume> volumes = new ArrayList<>();
    for (Map.Entry<String, BlockDevice> named : devices.entrySet()) {
      BlockDevice device = named.getValue();
      VolumeHeader wanted =
          new VolumeHeader(
              fileSystem,
              firstNumber + volumes.size(),
              UUID.randomUUID(),
              VolumeLayout.BLOCK_BYTES,
              VolumeLayout.GROUP_BLOCKS,
              device.size(),
              poolSet,
              Instant.now().truncatedTo(ChronoUnit.MILLIS),
              1);
      VolumeHeader header = format(device, wanted, force, leftovers);
      volumes.add(
          Volume.newBuilder()
              .setNumber(header.number())
              .setUri(named.getKey())
              .setUuid(header.volume().toString())
              .setBlocks(VolumeLayout.blocks(header.deviceBytes()))
              .setPoolSet(poolSet)
              .build());
    }
    return volumes;
  }

  /**
   * Waits one second if a device has a header, because a concurrent command may be about to
   * register it with the coordinator.
   */
  void awaitOthers() throws IOException {
    for (BlockDevice device : devices.values()) {
      if (VolumeHeaderOperations.readHeader(device).isPresent()) {
        ProcessExitWaiter.pause(RACE_WINDOW.toMillis() * 2);
        return;
      }
    }
  }

  /**
   * Verifies that no other command has formatted one of the devices concurrently. Takes half a
   * second.
   */
  void requireNoConcurrentFormat() throws IOException {
    ProcessExitWaiter.pause(RACE_WINDOW.toMillis());
    for (FormattedDevice one : formatted) {
      if (!hasOwnHeader(one)) {
        throw new IOException(
            one.device.name()
                + " was formatted by another command at the same time: check the result with"
                + " 'curvefs fs list', and use another device");
      }
    }
  }

  private static boolean hasOwnHeader(FormattedDevice one) throws IOException {
    Optional<VolumeHeader> now = VolumeHeaderOperations.readHeader(one.device);
    return now.isPresent() && now.get().identity().equals(one.header.identity());
  }

  private VolumeHeader format(
      BlockDevice device, VolumeHeader wanted, boolean force, Predicate<VolumeHeader> leftovers)
      throws IOException {
    Optional<VolumeHeader> found = VolumeHeaderOperations.readHeader(device);
    for (FormattedDevice other : formatted) {
      if (found.equals(VolumeHeaderOperations.readHeader(other.device))) {
        throw new IOException(
            device.name() + " is the same device as " + other.device.name() + ": list it once");
      }
    }
    boolean overwrite = force || (found.isPresent() && leftovers.test(found.get()));
    try {
      VolumeHeader written =
          VolumeHeaderOperations.format(
              device, wanted, overwrite ? OverwriteMode.FORCED : OverwriteMode.REFUSED);
      formatted.add(new FormattedDevice(device, written, found));
      return written;
    } catch (VolumeRejectedException e) {
      throw e; // nothing was written
    } catch (IOException e) {
      formatted.add(new FormattedDevice(device, wanted, found)); // the header may be partly written
      throw e;
    }
  }

  /**
   * Rolls back the written headers, and reports failures on standard error. The headers of a
   * concurrent command on the same devices are kept or restored.
   *
   * @param known the cluster's current file systems
   */
  void rollBack(List<FileSystem> known) {
    for (FormattedDevice one : formatted) {
      try {
        rollBack(one, known);
      } catch (IOException e) {
        System.err.println("curvefs: " + manualWipeAdvice(one.device.name(), e));
      }
    }
    formatted.clear();
  }

  private static void rollBack(FormattedDevice one, List<FileSystem> known) throws IOException {
    Optional<VolumeHeader> now = VolumeHeaderOperations.readHeader(one.device);
    if (now.isPresent() && !now.get().identity().equals(one.header.identity())) {
      return;
    }
    if (one.before.isPresent() && isVolume(known, one.before.get())) {
      VolumeHeaderOperations.format(one.device, one.before.get(), OverwriteMode.FORCED);
    } else {
      VolumeHeaderOperations.wipe(one.device);
    }
  }

  private static boolean isVolume(List<FileSystem> known, VolumeHeader header) {
    return known.stream()
        .flatMap(fileSystem -> fileSystem.getVolumeStorage().getVolumesList().stream())
        .anyMatch(volume -> volume.getUuid().equals(header.volume().toString()));
  }

  /** Returns instructions for a header that could not be wiped. */
  static String manualWipeAdvice(String device, Exception failure) {
    return ("cannot wipe the header on %s (%s): reuse the device with 'curvefs fs create"
            + " --force', or zero its first MiB")
        .formatted(device, failure.getMessage());
  }

  long bytes() {
    return devices.values().stream().mapToLong(BlockDevice::size).sum();
  }

  String names() {
    return String.join(", ", devices.values().stream().map(BlockDevice::name).toList());
  }

  @Override
  public void close() {
    devices.values().forEach(BlockDevice::close);
  }
}
