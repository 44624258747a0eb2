package io.curvefs.client.file.volume;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Volume;
import io.curvefs.space.VolumeUri;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.format.VolumeHeaderOperations;
import io.curvefs.space.format.VolumeIdentity;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/** Opens the file system's volumes, as last reported by the coordinator. Thread-safe. */
public final class RegisteredVolumeOpener implements VolumeOpener {
  private final MetaClient meta;

  public RegisteredVolumeOpener(MetaClient meta) {
    this.meta = meta;
  }

  static Duration quarantineOf(FileSystem fileSystem) {
    return Duration.ofSeconds(fileSystem.getVolumeStorage().getQuarantineSeconds());
  }

  public List<Integer> numbers() {
    return numbersOf(meta.fileSystem());
  }

  static List<Integer> numbersOf(FileSystem fileSystem) {
    return fileSystem.getVolumeStorage().getVolumesList().stream().map(Volume::getNumber).toList();
  }

  /** Returns the volumes' URIs, without passwords. */
  public List<String> uris() {
    return meta.fileSystem().getVolumeStorage().getVolumesList().stream()
        .map(volume -> VolumeUri.redacted(volume.getUri()))
        .toList();
  }

  private static Optional<Volume> find(FileSystem fileSystem, int number) {
    return fileSystem.getVolumeStorage().getVolumesList().stream()
        .filter(volume -> volume.getNumber() == number)
        .findFirst();
  }

  @Override
  public BlockDevice open(int number, Duration operationMax) throws IOException {
    FileSystem fileSystem = meta.fileSystem();
    Optional<Volume> volume = find(fileSystem, number);
    if (volume.isEmpty()) { // metaservers allocate from a new volume as soon as it is added
      volume = find(meta.latestFileSystem(), number);
    }
    if (volume.isEmpty()) {
      throw new IOException(
          "volume "
              + number
              + " of file system '"
              + fileSystem.getName()
              + "' is unknown to this mount");
    }
    VolumeIdentity expected =
        new VolumeIdentity(
            UUID.fromString(fileSystem.getUuid()), number, UUID.fromString(volume.get().getUuid()));
    BlockDevice device =
        BlockDeviceFactory.open(
            volume.get().getUri(),
            DeviceOptions.DEFAULT
                .withTimeout(operationMax)
                .withVerifier(VolumeHeaderOperations.verifierFor(expected))
                .withLeaseClock(meta.scheduler()::bootNanos));
    boolean right = false;
    try {
      VolumeHeaderOperations.check(device, expected);
      right = true;
      return device;
    } finally {
      if (!right) {
        device.close();
      }
    }
  }
}
