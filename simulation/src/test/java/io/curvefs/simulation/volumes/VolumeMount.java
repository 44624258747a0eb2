package io.curvefs.simulation.volumes;

import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.object.FileBlockLister;
import io.curvefs.client.file.volume.HostIdentity;
import io.curvefs.client.file.volume.VolumeFileIoProvider;
import io.curvefs.client.file.volume.VolumeMeters;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.UncachedBlockReader;
import io.curvefs.simulation.pagecache.SimulatedKernel;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** A mount's real code for file data on volumes, without read-ahead. */
final class VolumeMount {
  private static final Duration COMMIT_AGE = Duration.ofSeconds(2);

  final SimulatedMount mount;
  final SimulatedKernel kernel;
  final VolumeGateway gateway;
  final NamespaceClient namespace;
  final MetaClient meta;
  final Vfs vfs;
  final VolumeFileIoProvider data;
  private final @Nullable Map<SliceBlockId, ByteBuffer> cache;
  private final Simulation simulation;

  /**
   * @param cache null for a mount that checks the volume itself
   */
  VolumeMount(
      Simulation simulation,
      SimulatedMount mount,
      VolumeGateway gateway,
      int boot,
      @Nullable Map<SliceBlockId, ByteBuffer> cache)
      throws IOException {
    this.mount = mount;
    this.gateway = gateway;
    this.cache = cache;
    this.simulation = simulation;
    namespace = mount.namespace();
    meta = mount.meta();
    SimulatedProcess process = mount.process();
    kernel = new SimulatedKernel(process, simulation.chance(0.5), this::vfs);
    PageCache kernelCache = new PageCache(kernel, process, 10_000);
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
    boolean isCaching = cache != null && simulation.chance(0.7);
    data.readThrough(
        new UncachedBlockReader(
            (id, offset, length, into) -> into.get(0).put(cached(id).slice(offset, length)), null),
        () -> isCaching);
    data.openVolume(1);
    data.startMaintenance(false);
    vfs = DataMount.newVfs(mount, data, kernelCache);
  }

  private Vfs vfs() {
    return vfs;
  }

  private ByteBuffer cached(SliceBlockId id) throws IOException {
    ByteBuffer block = cache.get(id);
    simulation.count(block == null ? "volumes.cache-miss" : "volumes.cache-hit");
    if (block == null) {
      block = ByteBuffer.allocate(id.length());
      data.blockLoader().load(id, 0, id.length(), List.of(block));
      cache.put(id, block);
    }
    return block;
  }

  /** Caches a file without opening it, and after a wait in the job's queue. */
  void warm(InodeId file, Duration queued) throws IOException {
    for (SliceBlockId id :
        new FileBlockLister(namespace, meta, false)
            .partFrom(file, 0, (inode, chunk) -> true)
            .blocks()) {
      meta.scheduler().pause(queued);
      var unused = cached(id);
    }
  }

  InodeId createDirectory(ByteString name) throws ErrorCodeException {
    Create.Builder create =
        Create.newBuilder()
            .setParent(InodeId.ROOT.value())
            .setName(name)
            .setType(FileType.DIRECTORY)
            .setMode(0777);
    return namespace.mutator().create(create).id();
  }

  void unmount() {
    data.flushAll();
    data.close();
    meta.close();
  }
}
