package io.curvefs.admin.volume;

import static io.curvefs.admin.volume.PoolSetUsage.text;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.client.text.ByteSize;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.PutVolumesRequest;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.format.VolumeHeader;
import io.curvefs.space.format.VolumeHeaderOperations;
import io.curvefs.space.format.VolumeIdentity;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Creates, expands and removes file systems on volumes. Device headers are written before the
 * coordinator's record, and removed after it. Each operation can be rerun after a crash.
 */
public final class VolumeProvisioner {
  public static final String DEFAULT_POOL_SET = "default";

  /** Long enough for a leader election and for creating all partitions. */
  private static final Duration TIMEOUT = Duration.ofSeconds(90);

  /** Small enough for one discard to finish quickly. */
  private static final long DISCARD_BYTES_MAX = 1L << 30;

  /**
   * The default quarantine for storage whose writes can be delayed. Two thirds of it cover iSCSI's
   * replacement_timeout of 120 s. A quarter of it is the I/O timeout, which covers an NBD or iSCSI
   * server failover (often 30 s).
   */
  private static final int QUARANTINE_SECONDS = 180;

  private static final int QUARANTINE_SECONDS_OF_FILES = 60;

  private static final long VERSION_8 = 0x8000L;
  private static final long VERSION_BITS = 0xf000L;

  /** The hint shown when a volume command is used on a file system in a bucket. */
  public static final String BUCKET_HINT = "see 'curvefs fs info' for its settings";

  private VolumeProvisioner() {}

  /**
   * Formats volumes and creates a file system on them.
   *
   * @param request the settings other than the volumes
   * @return a message that describes the result
   */
  public static String create(
      AdminClient client,
      CreateFsRequest.Builder request,
      List<String> uris,
      String poolSet,
      @Nullable Integer quarantineSeconds,
      boolean force)
      throws IOException {
    String name = request.getName();
    FileSystem existing = find(client, name);
    if (existing != null) {
      requireSame(existing, uris);
      create(client, request.setUuid(existing.getUuid()), existing.getVolumeStorage());
      return "'" + name + "' already exists on these volumes";
    }
    long uuidPrefix = uuidPrefix(client, name);
    UUID uuid = new UUID(uuidPrefix, UUID.randomUUID().getLeastSignificantBits());
    try (VolumeDeviceFormatter devices = VolumeDeviceFormatter.open(uris)) {
      int quarantine = quarantineSeconds == null ? quarantineSeconds(uris) : quarantineSeconds;
      devices.awaitOthers();
      List<FileSystem> known = all(client);
      Predicate<VolumeHeader> leftovers =
          header ->
              header.fileSystem().getMostSignificantBits() == uuidPrefix
                  && !belongsToAny(known, header);
      devices.requireUnused(known, leftovers);
      withRollback(
          client,
          devices,
          () -> {
            VolumeStorage storage =
                VolumeStorage.newBuilder()
                    .setPoolSet(poolSet)
                    .setQuarantineSeconds(quarantine)
                    .addAllVolumes(devices.format(uuid, 1, poolSet, force, leftovers))
                    .build();
            devices.requireNoConcurrentFormat();
            create(client, request.setUuid(uuid.toString()), storage);
          });
      return "created '%s' on %s (%s)"
          .formatted(name, devices.names(), ByteSize.text(devices.bytes()));
    }
  }

  private static void create(
      AdminClient client, CreateFsRequest.Builder request, VolumeStorage storage)
      throws IOException {
    client.callCoordinator(
        CoordinateRequest.newBuilder().setCreateFs(request.setVolumeStorage(storage)), TIMEOUT);
  }

  /** Returns the default quarantine period for these volumes. */
  static int quarantineSeconds(List<String> uris) {
    return uris.stream().allMatch(uri -> uri.startsWith("file:"))
        ? QUARANTINE_SECONDS_OF_FILES
        : QUARANTINE_SECONDS;
  }

  private static void requireSame(FileSystem existing, List<String> uris) throws IOException {
    if (existing.getState() == FileSystem.State.DELETING) {
      throw new IOException(
          "file system '"
              + existing.getName()
              + "' is being deleted: try again when 'curvefs fs list' no longer shows it");
    }
    if (!existing.getVolumeStorage().getVolumesList().stream()
        .map(Volume::getUri)
        .toList()
        .equals(uris)) {
      throw new ErrorCodeException(
          ErrorCode.NAME_TAKEN,
          "file system '"
              + existing.getName()
              + "' already exists: choose another name, or add volumes to it with 'curvefs"
              + " volume add'");
    }
  }

  /**
   * Returns the upper half of the UUID for file systems with this name in this cluster. It is
   * deterministic, so headers left by an unfinished attempt can be recognized. (RFC 9562, version
   * 8)
   */
  private static long uuidPrefix(AdminClient client, String name) throws IOException {
    String cluster = client.route("", TIMEOUT).getClusterUuid();
    byte[] digest = Checksums.sha256((cluster + "/" + name).getBytes(StandardCharsets.UTF_8));
    return (ByteBuffer.wrap(digest).getLong() & ~VERSION_BITS) | VERSION_8;
  }

  private static boolean belongsToAny(List<FileSystem> known, VolumeHeader header) {
    String uuid = header.fileSystem().toString();
    return known.stream().anyMatch(fileSystem -> fileSystem.getUuid().equals(uuid));
  }

  private static FileSystem fetch(AdminClient client, String name) throws IOException {
    return client.route(name, TIMEOUT).getFileSystem();
  }

  private static @Nullable FileSystem find(AdminClient client, String name) throws IOException {
    try {
      return fetch(client, name);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.NO_SUCH_FILE_SYSTEM) {
        return null;
      }
      throw e;
    }
  }

  private static List<FileSystem> all(AdminClient client) throws IOException {
    return client.fileSystems("", TIMEOUT).stream().map(FileSystemStatus::getFileSystem).toList();
  }

  @FunctionalInterface
  private interface FormatAndRegisterStep {
    void run() throws IOException;
  }

  /**
   * Runs the work, and rolls the headers back on failure, unless the coordinator may have
   * registered the volumes.
   */
  private static void withRollback(
      AdminClient client, VolumeDeviceFormatter devices, FormatAndRegisterStep work)
      throws IOException {
    try {
      work.run();
    } catch (ErrorCodeException e) {
      switch (e.errorCode()) {
        case BUSY, TIMED_OUT, UNREACHABLE, NOT_LEADER, INTERNAL ->
            throw new IOException(
                e.getMessage()
                    + ": the outcome is unknown; it is safe to run the same command again",
                e);
        default -> {
          rollBack(client, devices);
          throw e;
        }
      }
    } catch (IOException | RuntimeException e) {
      rollBack(client, devices);
      throw e;
    }
  }

  private static void rollBack(AdminClient client, VolumeDeviceFormatter devices) {
    try {
      devices.rollBack(all(client));
    } catch (IOException e) {
      System.err.println(
          ("curvefs: %s may have headers from this attempt (%s): rerunning the same command"
                  + " reuses them")
              .formatted(devices.names(), e.getMessage()));
    }
  }

  /** Returns the file system, or fails if it is not on volumes. */
  public static FileSystem require(FileSystem fileSystem, String why) throws IOException {
    if (!fileSystem.hasVolumeStorage()) {
      throw new IOException(
          "file system '%s' stores its data in bucket %s, not on volumes: %s"
              .formatted(fileSystem.getName(), fileSystem.getObjectStore().getBucket(), why));
    }
    return fileSystem;
  }

  /**
   * Formats additional volumes and adds them to a file system.
   *
   * @return a message that describes the result
   */
  public static String add(
      AdminClient client, String name, List<String> uris, @Nullable String poolSet, boolean force)
      throws IOException {
    FileSystem fileSystem =
        require(fetch(client, name), "volumes cannot be added, and a bucket has no size limit");
    List<Volume> before = fileSystem.getVolumeStorage().getVolumesList();
    List<String> wanted = new ArrayList<>(uris);
    wanted.removeAll(before.stream().map(Volume::getUri).toList());
    if (wanted.isEmpty()) {
      return "'%s' has %s already"
          .formatted(name, uris.size() == 1 ? "this volume" : "these volumes");
    }
    UUID uuid = UUID.fromString(fileSystem.getUuid());
    int highest = before.stream().mapToInt(Volume::getNumber).max().orElse(0);
    Predicate<VolumeHeader> leftovers =
        header ->
            header.fileSystem().equals(uuid)
                && before.stream()
                    .noneMatch(volume -> volume.getUuid().equals(header.volume().toString()));
    try (VolumeDeviceFormatter devices = VolumeDeviceFormatter.open(wanted)) {
      devices.awaitOthers();
      FileSystem now = fetch(client, name);
      if (!now.getVolumeStorage().getVolumesList().equals(before)) {
        throw new IOException(
            "the volumes of '" + name + "' were changed concurrently: run the command again");
      }
      devices.requireUnused(all(client), leftovers);
      int quarantine = fileSystem.getVolumeStorage().getQuarantineSeconds();
      if (quarantine < quarantineSeconds(wanted)) {
        System.err.printf(
            "curvefs: the quarantine of '%s' is only %d s: if the new storage can be"
                + " unavailable for longer, run 'curvefs fs set %s --quarantine %d'%n",
            name, quarantine, name, quarantineSeconds(wanted));
      }
      String pool = poolSet == null ? fileSystem.getVolumeStorage().getPoolSet() : poolSet;
      withRollback(
          client,
          devices,
          () -> {
            List<Volume> volumes = devices.format(uuid, highest + 1, pool, force, leftovers);
            devices.requireNoConcurrentFormat();
            put(client, name, volumes);
          });
      return "'%s' has %d more volume%s: %s (%s)"
          .formatted(
              name,
              wanted.size(),
              wanted.size() == 1 ? "" : "s",
              devices.names(),
              ByteSize.text(devices.bytes()));
    }
  }

  private static void put(AdminClient client, String name, List<Volume> volumes)
      throws IOException {
    client.callCoordinator(
        CoordinateRequest.newBuilder()
            .setPutVolumes(
                PutVolumesRequest.newBuilder().setFileSystem(name).addAllVolumes(volumes)),
        TIMEOUT);
    new SettingsWait(client).forServersAndMounts(name);
  }

  /**
   * Grows volumes to the current size of their devices.
   *
   * @param which a volume's number or URI; null for all
   * @return whether all succeeded; failures are printed to standard error
   */
  public static boolean expand(AdminClient client, String name, @Nullable String which)
      throws IOException {
    FileSystem fileSystem =
        require(
            fetch(client, name), "there is nothing to expand, because a bucket has no size limit");
    boolean all = true;
    for (Volume volume : chosen(fileSystem, which)) {
      try (BlockDevice device = BlockDeviceFactory.open(volume.getUri(), DeviceOptions.DEFAULT)) {
        VolumeHeader header = VolumeHeaderOperations.grow(device, identity(fileSystem, volume));
        long blocks = VolumeLayout.blocks(header.deviceBytes());
        put(client, name, List.of(volume.toBuilder().setBlocks(blocks).build()));
        String change =
            blocks == volume.getBlocks()
                ? "has not grown: %s; enlarge the device first, and rescan it on every host"
                    .formatted(text(blocks))
                : "now has %s, up from %s".formatted(text(blocks), text(volume.getBlocks()));
        System.out.println(
            "volume %d (%s) %s".formatted(volume.getNumber(), device.name(), change));
      } catch (IOException e) {
        System.err.println(
            "curvefs: volume " + volume.getNumber() + " is unchanged: " + e.getMessage());
        all = false;
      }
    }
    return all;
  }

  /**
   * Records a volume's new URI.
   *
   * @param which its number or previous URI
   * @return a message that describes the result
   * @throws IOException if the volume is not at the new URI, or if mounts would keep using another
   *     copy
   */
  public static String move(AdminClient client, String name, String which, String uri)
      throws IOException {
    FileSystem fileSystem = require(fetch(client, name), BUCKET_HINT);
    Volume volume = chosen(fileSystem, which).get(0);
    try (BlockDevice device = BlockDeviceFactory.open(uri, DeviceOptions.DEFAULT)) {
      VolumeHeaderOperations.check(device, identity(fileSystem, volume));
      if (isMounted(client, name)
          && hasOtherCopy(device, volume.getUri(), identity(fileSystem, volume))) {
        throw new IOException(
            "%s is a copy of volume %d, and the mounts of '%s' would keep writing to the original: unmount everywhere, copy the volume again, and repeat this command"
                .formatted(device.name(), volume.getNumber(), name));
      }
      put(client, name, List.of(volume.toBuilder().setUri(uri).build()));
      return "volume %d of '%s' is at %s; mounts switch to it when the old address fails"
          .formatted(volume.getNumber(), name, device.name());
    }
  }

  private static boolean isMounted(AdminClient client, String name) throws IOException {
    ListFsRequest.Builder list = ListFsRequest.newBuilder().setName(name);
    return client
            .callCoordinator(CoordinateRequest.newBuilder().setListClients(list))
            .getClientsCount()
        > 0;
  }

  /** Whether the volume is still at its old URI, on other storage than the device. */
  private static boolean hasOtherCopy(BlockDevice device, String oldUri, VolumeIdentity identity)
      throws IOException {
    BlockDevice old;
    try {
      old =
          BlockDeviceFactory.open(
              oldUri,
              DeviceOptions.DEFAULT.withVerifier(VolumeHeaderOperations.verifierFor(identity)));
    } catch (IOException e) {
      System.err.printf(
          "curvefs: warning: the old URI does not respond here, so it is unknown whether %s is a copy: if it is, mount again on every host%n",
          device.name());
      return false;
    }
    try (old) {
      return !VolumeHeaderOperations.isSameStorage(device, old, identity);
    }
  }

  private static VolumeIdentity identity(FileSystem fileSystem, Volume volume) {
    return new VolumeIdentity(
        UUID.fromString(fileSystem.getUuid()),
        volume.getNumber(),
        UUID.fromString(volume.getUuid()));
  }

  private static List<Volume> chosen(FileSystem fileSystem, @Nullable String which)
      throws IOException {
    List<Volume> all = fileSystem.getVolumeStorage().getVolumesList();
    List<Volume> chosen =
        all.stream()
            .filter(
                volume ->
                    which == null
                        || which.equals(volume.getUri())
                        || which.equals(Integer.toString(volume.getNumber())))
            .toList();
    if (chosen.isEmpty()) {
      throw new IOException(
          "file system '%s' has no volume %s: 'curvefs volume list %s' shows its volumes"
              .formatted(fileSystem.getName(), which, fileSystem.getName()));
    }
    return chosen;
  }

  /**
   * Discards the volumes of a file system that is being deleted, so that thin-provisioned devices
   * shrink, and wipes their headers. Devices that have been reused are skipped.
   *
   * @return whether all were wiped; failures and remedies are printed to standard error
   */
  public static boolean wipe(FileSystem fileSystem) {
    boolean all = true;
    for (Volume volume : fileSystem.getVolumeStorage().getVolumesList()) {
      String name = "volume " + volume.getNumber();
      try (BlockDevice device = BlockDeviceFactory.open(volume.getUri(), DeviceOptions.DEFAULT)) {
        name = device.name();
        discard(device, volume);
        if (hasHeaderOf(device, volume)) {
          VolumeHeaderOperations.wipe(device);
        }
      } catch (IOException | IllegalArgumentException e) {
        System.err.println("curvefs: " + VolumeDeviceFormatter.manualWipeAdvice(name, e));
        all = false;
      }
    }
    return all;
  }

  /**
   * Rechecks the header before each range, because another command may reformat the device
   * concurrently.
   */
  private static void discard(BlockDevice device, Volume volume) throws IOException {
    boolean supported = true;
    for (long at = VolumeHeaderOperations.RESERVED_BYTES;
        supported && at < device.size() && hasHeaderOf(device, volume);
        at += DISCARD_BYTES_MAX) {
      supported = device.discard(at, Math.min(DISCARD_BYTES_MAX, device.size() - at));
    }
  }

  private static boolean hasHeaderOf(BlockDevice device, Volume volume) throws IOException {
    Optional<VolumeHeader> found = VolumeHeaderOperations.readHeader(device);
    return found.isPresent() && found.get().volume().toString().equals(volume.getUuid());
  }
}
