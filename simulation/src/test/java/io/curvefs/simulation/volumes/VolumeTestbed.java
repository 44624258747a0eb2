package io.curvefs.simulation.volumes;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.pagecache.SimulatedKernel;
import io.curvefs.simulation.pagecache.Testbed;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The mounts of a file system on one volume, for programs that use them through a kernel. */
final class VolumeTestbed implements Testbed {
  private final SimulatedCluster cluster;
  private final VolumeMount observer;
  private final Map<MetaClient, VolumeMount> all = new HashMap<>();
  private final List<SimulatedMount> available = new ArrayList<>();
  private boolean isHealthy;

  VolumeTestbed(SimulatedCluster cluster, VolumeMount observer) {
    this.cluster = cluster;
    this.observer = observer;
    all.put(observer.meta, observer);
  }

  void add(VolumeMount mount) {
    all.put(mount.meta, mount);
    available.add(mount.mount);
    mount.mount.process().onKill(() -> available.remove(mount.mount));
  }

  /** Starts no more programs on a mount. */
  void withdraw(VolumeMount mount) {
    available.remove(mount.mount);
  }

  void markHealthy() {
    isHealthy = true;
  }

  @Override
  public SimulatedCluster cluster() {
    return cluster;
  }

  @Override
  public SimulatedMount observer() {
    return observer.mount;
  }

  @Override
  public List<SimulatedMount> mounts() {
    return List.copyOf(available);
  }

  @Override
  public Vfs vfs(SimulatedMount mount) {
    return all.get(mount.meta()).vfs;
  }

  @Override
  public SimulatedKernel kernel(SimulatedMount mount) {
    return all.get(mount.meta()).kernel;
  }

  @Override
  public boolean isHealthy() {
    return isHealthy;
  }

  @Override
  public InodeId createDirectory(ByteString name) throws ErrorCodeException {
    return observer.createDirectory(name);
  }

  @Override
  public void allowWriteBack() {}

  @Override
  public boolean mergesBytes(SimulatedMount mount) {
    return false;
  }

  @Override
  public int lateWrites(SimulatedMount mount) {
    return all.get(mount.meta()).gateway.queuedWrites();
  }

  @Override
  public int lateArrivals(SimulatedMount mount) {
    return all.get(mount.meta()).gateway.lateArrivals(mount.process());
  }

  @Override
  public boolean writesInPlace() {
    return true;
  }
}
