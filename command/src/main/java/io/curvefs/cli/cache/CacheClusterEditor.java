package io.curvefs.cli.cache;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheClusterStatus;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListCacheClustersRequest;
import io.curvefs.proto.PutCacheClusterRequest;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/** Changes the servers of a cache cluster without undoing a concurrent change by another admin. */
record CacheClusterEditor(AdminClient client, String name) {
  /** Every host of a full cluster may register itself at once, and one of them wins each round. */
  private static final int ATTEMPTS_MAX = 256;

  /** Computes the new servers; called again if the cluster was changed meanwhile. */
  @FunctionalInterface
  interface Edit {
    CacheMembers apply(CacheMembers current) throws IOException;
  }

  record Change(CacheMembers before, CacheMembers after) {}

  /** All registered clusters. */
  static List<CacheClusterStatus> list(AdminClient client) throws IOException {
    ListCacheClustersRequest all = ListCacheClustersRequest.getDefaultInstance();
    return client
        .callCoordinator(
            CoordinateRequest.newBuilder().setListCacheClusters(all), AdminClient.DEFAULT_TIMEOUT)
        .getCacheClustersList();
  }

  private List<CacheCluster> all() throws IOException {
    return list(client).stream().map(CacheClusterStatus::getCluster).toList();
  }

  private Optional<CacheCluster> among(List<CacheCluster> all) {
    return all.stream().filter(cluster -> cluster.getName().equals(name)).findFirst();
  }

  /** The cluster as it is now; fails with the registered names if there is none. */
  CacheCluster require() throws IOException {
    List<CacheCluster> all = all();
    String known =
        all.isEmpty()
            ? "none is registered"
            : "registered clusters: "
                + String.join(", ", all.stream().map(CacheCluster::getName).toList());
    return among(all)
        .orElseThrow(() -> new IOException("no memcached cluster '" + name + "': " + known));
  }

  /** Creates the cluster, or with {@code replace} overwrites its servers. */
  Change put(Edit edit, boolean replace) throws IOException {
    CacheMembers before = among(all()).map(CacheMembers::of).orElse(CacheMembers.NONE);
    CacheMembers after = edit.apply(before);
    send(after, PutCacheClusterRequest.newBuilder().setReplace(replace));
    return new Change(before, after);
  }

  /** Changes an existing cluster. */
  Change update(Edit edit) throws IOException {
    for (int attempt = 1; ; attempt++) {
      CacheCluster current = require();
      CacheMembers before = CacheMembers.of(current);
      CacheMembers after = edit.apply(before);
      try {
        send(
            after,
            PutCacheClusterRequest.newBuilder().setReplace(true).setBasedOn(current.getVersion()));
        return new Change(before, after);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.CHANGED || attempt == ATTEMPTS_MAX) {
          throw e;
        }
      }
    }
  }

  private void send(CacheMembers members, PutCacheClusterRequest.Builder request)
      throws IOException {
    request.setName(name).addAllServers(members.toServers());
    client.callCoordinator(
        CoordinateRequest.newBuilder().setPutCacheCluster(request), AdminClient.DEFAULT_TIMEOUT);
    if (request.getReplace()) {
      for (CacheClusterStatus status : list(client)) {
        if (status.getCluster().getName().equals(name)) {
          for (String fileSystem : status.getFileSystemsList()) {
            new SettingsWait(client).forServersAndMounts(fileSystem);
          }
        }
      }
    }
  }
}
