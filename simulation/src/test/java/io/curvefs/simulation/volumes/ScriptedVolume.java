package io.curvefs.simulation.volumes;

import io.curvefs.client.file.FileIoProvider;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.pagecache.SimulatedKernel;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;

/** A volume without faults, for the mounts of a {@link ScriptedCluster}. */
public final class ScriptedVolume {
  private static final int BLOCKS = 16 << 10;

  private final byte[] bytes = newBytes(BLOCKS);
  private final Map<SimulatedMount, VolumeMount> mounts = new HashMap<>();

  static byte[] newBytes(int blocks) {
    byte[] bytes =
        new byte
            [Math.toIntExact(VolumeLayout.HEADER_BYTES + (long) blocks * VolumeLayout.BLOCK_BYTES)];
    Arrays.fill(bytes, Stamps.NEVER_WRITTEN);
    return bytes;
  }

  static VolumeStorage.Builder storage(String uuid, int blocks) {
    Volume.Builder only =
        Volume.newBuilder()
            .setNumber(1)
            .setUri("file:/simulated")
            .setUuid(uuid)
            .setPoolSet("default")
            .setBlocks(blocks);
    return VolumeStorage.newBuilder().setPoolSet("default").addVolumes(only);
  }

  public static VolumeStorage.Builder storage() {
    return storage(new UUID(2, 2).toString(), BLOCKS).setQuarantineSeconds(10);
  }

  /** Gives a mount its data path, and returns the kernel above it. */
  public SimulatedKernel attach(SimulatedMount mount) throws IOException {
    Simulation simulation = mount.process().simulation();
    VolumeGateway gateway = new VolumeGateway(simulation, mount.process().name(), bytes);
    mounts.put(mount, new VolumeMount(simulation, mount, gateway, 0, null));
    return mounts.get(mount).kernel;
  }

  public FileIoProvider dataOf(SimulatedMount mount) {
    return mounts.get(mount).data;
  }
}
