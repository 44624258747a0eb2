package io.curvefs.admin.fs;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.io.LocalHostName;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.util.List;

/**
 * Changes the owner of a file system's root directory with the current user's token. Through a
 * mount, the kernel allows only root to do that.
 */
public final class RootDirectoryOwner {
  private RootDirectoryOwner() {}

  public static void set(List<HostPort> servers, String fileSystem, int uid, int gid)
      throws IOException {
    try (MetaClient meta =
        MetaClient.connect(
            servers,
            fileSystem,
            Session.newBuilder()
                .setHost(LocalHostName.get())
                .setMountPoint("chown")
                .setPid(ProcessHandle.current().pid())
                .build(),
            MetaOptions.DEFAULTS,
            AdminClient.DEFAULT_TIMEOUT,
            Scheduler.SYSTEM,
            Network.TCP,
            new SimpleMeterRegistry())) {
      new NamespaceClient(meta, MetaOptions.DEFAULTS)
          .setAttributes(
              SetAttributes.newBuilder().setInode(InodeId.ROOT.value()).setUid(uid).setGid(gid));
    }
  }
}
