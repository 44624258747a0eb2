package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.ResourceNames;
import io.curvefs.proto.BindCacheCluster;
import io.curvefs.proto.BindCacheClusterRequest;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheClusterStatus;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.PutCacheCluster;
import io.curvefs.proto.PutCacheClusterRequest;
import io.curvefs.proto.RemoveCacheCluster;
import io.curvefs.proto.RemoveCacheClusterRequest;
import io.curvefs.proto.Site;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;

/**
 * Handles requests about memcached clusters. The coordinator only stores addresses and never
 * contacts the servers. Non-blocking. Thread-safe.
 */
public record CacheClusterRequestHandler(Coordinator coordinator) {
  /** Maximum number of servers in one cluster. */
  static final int SERVERS_MAX = 128;

  static final int CLUSTERS_MAX = 1000;

  /** Bounds the size of the mounts' hash rings. */
  private static final int WEIGHT_MAX = 10_000;

  /** A host name or numeric address, without the port. */
  private static final Pattern HOST = Pattern.compile("[A-Za-z0-9._:%-]{1,253}");

  private static final Comparator<CacheServer> ORDER =
      Comparator.comparing(CacheServer::getHost).thenComparing(CacheServer::getPort);

  public static CoordinateReply list(CoordinatorTables tables) {
    CoordinateReply.Builder reply = CoordinateReply.newBuilder();
    for (CacheCluster cluster : tables.cacheClusters()) {
      reply.addCacheClusters(
          CacheClusterStatus.newBuilder()
              .setCluster(cluster)
              .addAllFileSystems(tables.usersOf(cluster.getName())));
    }
    return reply.build();
  }

  public CompletableFuture<CoordinateReply> put(LeaderTerm reign, PutCacheClusterRequest request)
      throws ErrorCodeException {
    String name = request.getName();
    PutCacheCluster.Builder put =
        PutCacheCluster.newBuilder()
            .setCluster(checked(request))
            .setReplace(request.getReplace())
            .setBasedOn(request.getBasedOn());
    return coordinator.read(
        tables -> {
          if (tables.cacheCluster(name) == null && tables.cacheClusters().size() >= CLUSTERS_MAX) {
            throw bad(
                "the limit of "
                    + CLUSTERS_MAX
                    + " memcached clusters is reached: remove one first with 'curvefs cachecluster remove'");
          }
          return coordinator.change(
              reign,
              CoordinatorChange.newBuilder().setPutCacheCluster(put),
              outcome ->
                  outcome.getKind() == CoordinatorOutcome.Kind.NAME_TAKEN
                      ? nameTaken(name)
                      : changedConcurrently(ErrorCode.CHANGED, name));
        });
  }

  private static ErrorCodeException nameTaken(String name) {
    return new ErrorCodeException(
        ErrorCode.NAME_TAKEN,
        "memcached cluster '"
            + name
            + "' already exists with different servers: use --replace to change them");
  }

  private static CacheCluster checked(PutCacheClusterRequest request) throws ErrorCodeException {
    ResourceNames.requireValid(request.getName(), "memcached cluster");
    List<CacheServer> servers = request.getServersList();
    if (servers.isEmpty() || servers.size() > SERVERS_MAX) {
      throw bad(
          "a memcached cluster must have 1 to " + SERVERS_MAX + " servers, not " + servers.size());
    }
    if (servers.stream().map(server -> server.getHost() + ":" + server.getPort()).distinct().count()
        < servers.size()) {
      throw bad("a server is listed twice: list each once");
    }
    for (CacheServer server : servers) {
      if (!HOST.matcher(server.getHost()).matches()
          || server.getPort() < 1
          || server.getPort() > 65535) {
        throw bad(
            "'%s:%s' is not a valid server address: use HOST:PORT with a port from 1 to 65535"
                .formatted(server.getHost(), server.getPort()));
      }
      if (Integer.compareUnsigned(server.getWeight(), WEIGHT_MAX) > 0) {
        throw bad("the weight of a memcached server must be at most " + WEIGHT_MAX);
      }
    }
    return CacheCluster.newBuilder()
        .setName(request.getName())
        .addAllServers(servers.stream().sorted(ORDER).toList())
        .build();
  }

  private static ErrorCodeException bad(String detail) {
    return new ErrorCodeException(ErrorCode.BAD_REQUEST, detail);
  }

  public CompletableFuture<CoordinateReply> remove(
      LeaderTerm reign, RemoveCacheClusterRequest request) {
    String name = request.getName();
    return coordinator.change(
        reign,
        CoordinatorChange.newBuilder()
            .setRemoveCacheCluster(
                RemoveCacheCluster.newBuilder().setName(name).setVersion(request.getVersion())),
        outcome ->
            outcome.getKind() == CoordinatorOutcome.Kind.IN_USE
                ? inUse(name, outcome.getDetail())
                : changedConcurrently(ErrorCode.WRONG_STATE, name));
  }

  private ErrorCodeException inUse(String name, String users) {
    for (FileSystem fileSystem : coordinator.tables().fileSystems()) {
      for (Site site : fileSystem.getSitesList()) {
        if (site.getCacheCluster().equals(name)
            && fileSystem.getState() != FileSystem.State.DELETING) {
          return new ErrorCodeException(
              ErrorCode.IN_USE,
              ("memcached cluster '%s' is used by site '%s' of file system '%s': first change the"
                      + " site with 'curvefs site add --replace', or remove it")
                  .formatted(name, site.getName(), fileSystem.getName()));
        }
      }
    }
    return new ErrorCodeException(
        ErrorCode.IN_USE,
        ("memcached cluster '%s' is used by file systems (%s): unbind them"
                + " first with 'curvefs cachecluster unbind --fs NAME'")
            .formatted(name, users));
  }

  private static ErrorCodeException changedConcurrently(ErrorCode refusal, String name) {
    return new ErrorCodeException(
        refusal,
        "memcached cluster '"
            + name
            + "' was changed concurrently: check it with 'curvefs cachecluster list'");
  }

  public CompletableFuture<CoordinateReply> bind(
      LeaderTerm reign, BindCacheClusterRequest request) {
    String name = request.getFileSystem();
    BindCacheCluster.Builder bind = BindCacheCluster.newBuilder().setCluster(request.getCluster());
    return coordinator.read(
        tables -> {
          bind.setFileSystem(tables.requireFileSystem(name).getId());
          return coordinator.change(
              reign,
              CoordinatorChange.newBuilder().setBindCacheCluster(bind),
              outcome ->
                  switch (outcome.getKind()) {
                    case NO_CACHE_CLUSTER -> noSuch(request.getCluster(), coordinator.tables());
                    case NOT_FOUND -> coordinator.tables().noSuchFileSystem(name);
                    default ->
                        new ErrorCodeException(
                            ErrorCode.WRONG_STATE,
                            "file system '"
                                + name
                                + "' is being deleted: no cluster can be bound to it");
                  });
        });
  }

  static ErrorCodeException noSuch(String name, CoordinatorTables tables) {
    List<String> names = tables.cacheClusters().stream().map(CacheCluster::getName).toList();
    String known =
        names.isEmpty()
            ? "none is registered yet; add one with 'curvefs cachecluster add'"
            : "registered clusters: " + String.join(", ", names);
    return new ErrorCodeException(
        ErrorCode.NO_SUCH_CACHE_CLUSTER, "no memcached cluster '" + name + "': " + known);
  }
}
