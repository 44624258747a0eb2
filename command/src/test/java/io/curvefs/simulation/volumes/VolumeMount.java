package io.curvefs.simulation.volumes;

import io.curvefs.client.file.volume.HostIdentity;
import io.curvefs.client.file.volume.VolumeFileIoProvider;
import io.curvefs.client.file.volume.VolumeMeters;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.Kernel;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.SimulatedMount;
import java.io.IOException;
import java.time.Duration;

/** A mount's real code for file data on volumes, without read-ahead or a kernel. */
final class VolumeMount {
  private static final Duration COMMIT_AGE = Duration.ofSeconds(2);

  final VolumeGateway gateway;
  final NamespaceClient namespace;
  final MetaClient meta;
  final Vfs vfs;
  private final VolumeFileIoProvider data;

  VolumeMount(SimulatedMount mount, VolumeGateway gateway, int boot) throws IOException {
    this.gateway = gateway;
    namespace = mount.namespace();
    meta = mount.meta();
    SimulatedProcess process = mount.process();
    PageCache kernelCache = new PageCache(Kernel.NONE, process, 10_000);
    data =
        new VolumeFileIoProvider(
            namespace,
            meta,
            (number, timeout) -> gateway.open(process, timeout),
            new HostIdentity(process.name(), "boot" + boot),
            DataMount.newBuffer(process),
            COMMIT_AGE,
            kernelCache,
            new VolumeMeters());
    data.openVolume(1);
    data.startMaintenance(false);
    vfs = DataMount.newVfs(mount, data, kernelCache);
  }

  void unmount() {
    data.flushAll();
    data.close();
    meta.close();
  }
}
