package io.curvefs.simulation;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.MountState;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCodeException;

/** A mount in the driver of a {@link ScriptedCluster}, so a test may call it directly. */
public final class VfsMount {
  public final MetaClient meta;
  public final NamespaceClient namespace;
  public final Vfs vfs;
  private final SimulatedMount mount;

  public VfsMount(ScriptedCluster cluster, MetaOptions options) throws ErrorCodeException {
    this(cluster, options, MountState.inMemory());
  }

  public VfsMount(ScriptedCluster cluster, MetaOptions options, MountState state)
      throws ErrorCodeException {
    mount = cluster.mount(options, state);
    meta = mount.meta();
    namespace = mount.namespace();
    vfs = new DataMount(mount).vfs();
  }

  /** Returns how many requests of these operations were sent to the metaservers. */
  public double requests(String... operations) {
    return mount.requests(operations);
  }
}
