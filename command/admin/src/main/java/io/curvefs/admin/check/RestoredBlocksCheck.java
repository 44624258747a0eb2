package io.curvefs.admin.check;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.client.file.volume.ReuseExchange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SyncReuse;
import io.curvefs.proto.Volume;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.format.VolumeHeaderOperations;
import io.curvefs.space.format.VolumeIdentity;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Function;

/** The part of a check that concerns the blocks which a restore or rebuild has brought back. */
public record RestoredBlocksCheck(AdminClient client, FileSystem fileSystem) {
  /** A Raft group reads all its chunks. */
  private static final Duration TIMEOUT = Duration.ofHours(1);

  /**
   * Lets the Raft groups compare their files with volumes, as the first mount would. Only reads the
   * volumes, and warns of those that this host cannot open.
   */
  void compare(Set<Integer> numbers) throws IOException {
    Map<Integer, BlockDevice> devices = new TreeMap<>();
    List<Volume> opened = new ArrayList<>();
    try {
      for (Volume volume : fileSystem.getVolumeStorage().getVolumesList()) {
        if (numbers.contains(volume.getNumber()) && open(volume, devices)) {
          opened.add(volume);
        }
      }
      if (!opened.isEmpty()) {
        settle(opened, devices, step -> ReadRequest.newBuilder().setCompareReuse(step));
      }
    } finally {
      devices.values().forEach(BlockDevice::close);
    }
  }

  private boolean open(Volume volume, Map<Integer, BlockDevice> devices) {
    VolumeIdentity identity =
        new VolumeIdentity(
            UUID.fromString(fileSystem.getUuid()),
            volume.getNumber(),
            UUID.fromString(volume.getUuid()));
    try {
      BlockDevice device = BlockDeviceFactory.open(volume.getUri(), DeviceOptions.DEFAULT);
      devices.put(volume.getNumber(), device);
      VolumeHeaderOperations.verifierFor(identity).verify(device);
      return true;
    } catch (IOException e) {
      System.err.println("curvefs: warning: volume " + volume.getNumber() + ": " + e.getMessage());
      return false;
    }
  }

  /** Makes all files with lost blocks readable, whatever those blocks now contain. */
  public void acceptLost() throws IOException {
    Set<Integer> asked = new HashSet<>();
    for (int group : new TreeSet<>(fileSystem.getPartitionGroupsList())) {
      exchange(
              group,
              List.of(),
              Map.of(),
              step ->
                  ReadRequest.newBuilder()
                      .setRecordReuse(step.toBuilder().setAcceptLost(asked.add(group))))
          .settle(Deadline.in(TIMEOUT));
    }
  }

  private void settle(
      List<Volume> volumes,
      Map<Integer, BlockDevice> devices,
      Function<SyncReuse, ReadRequest.Builder> request)
      throws IOException {
    for (int group : new TreeSet<>(fileSystem.getPartitionGroupsList())) {
      exchange(group, volumes, devices, request).settle(Deadline.in(TIMEOUT));
    }
  }

  private ReuseExchange exchange(
      int group,
      List<Volume> volumes,
      Map<Integer, BlockDevice> devices,
      Function<SyncReuse, ReadRequest.Builder> request) {
    return new ReuseExchange(
        step ->
            AdminClient.await(
                    client.read(
                        group, fileSystem, request.apply(step), AdminClient.DEFAULT_TIMEOUT))
                .getReuse(),
        volumes,
        (volume, operation) -> operation.run(Objects.requireNonNull(devices.get(volume))),
        Duration.ofSeconds(fileSystem.getVolumeStorage().getQuarantineSeconds()),
        client.scheduler());
  }
}
