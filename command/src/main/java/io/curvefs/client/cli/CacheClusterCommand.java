package io.curvefs.client.cli;

import io.curvefs.cache.memcached.ServerCapacity;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.BindCacheClusterRequest;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheClusterStatus;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListCacheClustersRequest;
import io.curvefs.proto.PutCacheClusterRequest;
import io.curvefs.proto.RemoveCacheClusterRequest;
import io.curvefs.rpc.HostPort;
import java.io.IOException;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** memcached servers that the mounts of a file system share. */
@Command(
    name = "cachecluster",
    description = {
      "Manage memcached clusters that mounts use as a shared cache.",
      "memcached has no authentication: keep its ports inside the cluster's network."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      CacheClusterCommand.Add.class,
      CacheClusterCommand.ListAll.class,
      CacheClusterCommand.Remove.class,
      CacheClusterCommand.Bind.class,
      CacheClusterCommand.Unbind.class
    })
final class CacheClusterCommand {
  private static final String WIDEN = "start it with '-I 1m' or more";

  private static final String FOLLOW = "; its mounts switch within seconds";

  @Command(
      name = "add",
      description = {
        "Register memcached servers as a named cache cluster. Each server is checked first.",
        "With --replace, these servers replace those of an existing cluster."
      })
  static final class Add extends AdminCommand {
    @Parameters(index = "0", paramLabel = "NAME", description = "Cache cluster name.")
    private String name;

    @Parameters(
        index = "1",
        paramLabel = "HOST:PORT[,HOST:PORT...]",
        description = "Addresses of the memcached servers.")
    private String addresses;

    @Option(names = "--replace", description = "Replace the servers of an existing cluster.")
    private boolean replace;

    @Option(names = "--force", description = "Skip the check that the servers are reachable.")
    private boolean force;

    @Override
    public Integer call() throws IOException {
      List<HostPort> given = Arrays.stream(addresses.split(",", -1)).map(HostPort::parse).toList();
      if (!force) {
        requireUsable(MemcachedProbe.askAll(given));
      }
      PutCacheClusterRequest.Builder request =
          PutCacheClusterRequest.newBuilder().setName(name).setReplace(replace);
      for (HostPort server : given) {
        request.addServers(CacheServer.newBuilder().setHost(server.host()).setPort(server.port()));
      }
      askOnce(CoordinateRequest.newBuilder().setPutCacheCluster(request), AdminClient.BOUND);
      System.out.printf(
          "memcached cluster '%s' has %d server%s; 'curvefs cachecluster bind' lets a file system"
              + " use it%n",
          name, given.size(), given.size() == 1 ? "" : "s");
      return 0;
    }

    static void requireUsable(List<MemcachedProbe.State> asked) throws IOException {
      List<MemcachedProbe.State> silent = asked.stream().filter(state -> !state.answers()).toList();
      if (!silent.isEmpty()) {
        throw new IOException(
            named(silent)
                + " does not respond: "
                + silent.get(0).problem()
                + ": check that it is running and reachable from this host, or register it anyway"
                + " with --force");
      }
      List<MemcachedProbe.State> narrow =
          asked.stream().filter(MemcachedProbe.State::isNarrow).toList();
      if (!narrow.isEmpty()) {
        throw new IOException(
            "%s accepts items up to %s, which is too small for block parts: %s"
                .formatted(
                    named(narrow), ByteSize.text((double) narrow.get(0).itemBytesMax()), WIDEN));
      }
    }

    private static String named(List<MemcachedProbe.State> states) {
      String more = states.size() == 1 ? "" : " (and " + (states.size() - 1) + " more)";
      return "memcached server " + states.get(0).server() + more;
    }
  }

  @Command(
      name = "list",
      description =
          "List cache clusters, the file systems that use them, and each server's status.")
  static final class ListAll extends AdminCommand {
    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    @Override
    public Integer call() throws IOException {
      List<CacheClusterStatus> all = ask(this);
      List<HostPort> everyServer =
          all.stream()
              .flatMap(status -> addresses(status.getCluster()).stream())
              .distinct()
              .toList();
      Map<HostPort, MemcachedProbe.State> states = new LinkedHashMap<>();
      MemcachedProbe.askAll(everyServer).forEach(state -> states.put(state.server(), state));
      if (json) {
        Json.print(all.stream().map(status -> describe(status, states)).toList());
        return 0;
      }
      for (CacheClusterStatus status : all) {
        String users = String.join(", ", status.getFileSystemsList());
        System.out.printf(
            "%s  (%s)%n",
            status.getCluster().getName(), users.isEmpty() ? "not used" : "used by " + users);
        for (HostPort server : addresses(status.getCluster())) {
          System.out.printf("  %-32s %s%n", server, text(stateOf(server, states)));
        }
      }
      return 0;
    }

    private static MemcachedProbe.State stateOf(
        HostPort server, Map<HostPort, MemcachedProbe.State> states) {
      return Objects.requireNonNull(states.get(server), "every server was asked");
    }

    private static String text(MemcachedProbe.State state) {
      return state.answers()
          ? "memcached %s, %s of %s%s, items up to %s%s"
              .formatted(
                  state.version(),
                  ByteSize.text((double) state.bytesUsed()),
                  ByteSize.text((double) state.capacity().totalBytes()),
                  ssdText(state.capacity()),
                  ByteSize.text((double) state.itemBytesMax()),
                  state.isNarrow() ? ", too small to be used: " + WIDEN : "")
          : "does not respond: " + state.problem();
    }

    private static String ssdText(ServerCapacity capacity) {
      if (!capacity.hasSsd()) {
        return "";
      }
      return " (%s memory, %s SSD%s)"
          .formatted(
              ByteSize.text((double) capacity.memoryBytes()),
              ByteSize.text((double) capacity.ssdBytes()),
              capacity.flushesAtOnce()
                  ? ""
                  : "; start it with '-o ext_item_age=0' to avoid evictions");
    }

    private static JsonObject describe(
        CacheClusterStatus status, Map<HostPort, MemcachedProbe.State> states) {
      return new JsonObject()
          .with("name", status.getCluster().getName())
          .with("version", status.getCluster().getVersion())
          .with("file_systems", List.copyOf(status.getFileSystemsList()))
          .with(
              "servers",
              addresses(status.getCluster()).stream()
                  .map(server -> describe(stateOf(server, states)))
                  .toList());
    }

    private static JsonObject describe(MemcachedProbe.State state) {
      JsonObject described = new JsonObject();
      described.put("address", state.server().toString());
      described.put("answers", state.answers());
      if (state.problem() != null) {
        described.put("problem", state.problem());
        return described;
      }
      return described
          .with("memcached", state.version())
          .with("bytes_used", state.bytesUsed())
          .with("bytes_max", state.capacity().totalBytes())
          .with("bytes_usable", state.capacity().usableBytes())
          .with("memory_bytes_max", state.capacity().memoryBytes())
          .with("ssd_bytes_used", state.ssdBytesUsed())
          .with("ssd_bytes_max", state.capacity().ssdBytes())
          .with("item_bytes_max", state.itemBytesMax());
    }
  }

  @Command(
      name = "remove",
      description =
          "Unregister a cache cluster that no file system uses. Its servers are not touched.")
  static final class Remove extends AdminCommand {
    @Parameters(index = "0", paramLabel = "NAME", description = "Cache cluster name.")
    private String name;

    @Override
    public Integer call() throws IOException {
      List<CacheCluster> all = ask(this).stream().map(CacheClusterStatus::getCluster).toList();
      CacheCluster seen =
          all.stream()
              .filter(cluster -> cluster.getName().equals(name))
              .findFirst()
              .orElseThrow(() -> noSuch(all));
      RemoveCacheClusterRequest.Builder request =
          RemoveCacheClusterRequest.newBuilder().setName(name).setVersion(seen.getVersion());
      askOnce(CoordinateRequest.newBuilder().setRemoveCacheCluster(request), AdminClient.BOUND);
      System.out.println("memcached cluster '" + name + "' is removed");
      return 0;
    }

    private IOException noSuch(List<CacheCluster> all) {
      String known =
          all.isEmpty()
              ? "none is registered"
              : "registered clusters: "
                  + String.join(", ", all.stream().map(CacheCluster::getName).toList());
      return new IOException("no memcached cluster '" + name + "': " + known);
    }
  }

  @Command(
      name = "bind",
      description = {
        "Make a file system use a cache cluster, replacing any previous one.",
        "Running mounts switch within seconds."
      })
  static final class Bind extends AdminCommand {
    @Parameters(index = "0", paramLabel = "NAME", description = "Cache cluster name.")
    private String name;

    @Option(
        names = "--fs",
        required = true,
        paramLabel = "FSNAME",
        description = "File system name.")
    private String fileSystem;

    @Override
    public Integer call() throws IOException {
      if (name.isEmpty()) {
        throw new IllegalArgumentException(
            "cache cluster name missing: 'curvefs cachecluster list' shows the names");
      }
      bind(this, fileSystem, name);
      System.out.printf(
          "file system '%s' uses memcached cluster '%s'%s%n", fileSystem, name, FOLLOW);
      return 0;
    }
  }

  @Command(name = "unbind", description = "Stop a file system's mounts from using memcached.")
  static final class Unbind extends AdminCommand {
    @Option(
        names = "--fs",
        required = true,
        paramLabel = "FSNAME",
        description = "File system name.")
    private String fileSystem;

    @Override
    public Integer call() throws IOException {
      bind(this, fileSystem, "");
      System.out.printf("file system '%s' uses no memcached cluster%s%n", fileSystem, FOLLOW);
      return 0;
    }
  }

  private static void bind(AdminCommand command, String fileSystem, String cluster)
      throws IOException {
    BindCacheClusterRequest.Builder request =
        BindCacheClusterRequest.newBuilder().setFileSystem(fileSystem).setCluster(cluster);
    command.askOnce(CoordinateRequest.newBuilder().setBindCacheCluster(request), AdminClient.BOUND);
  }

  private static List<CacheClusterStatus> ask(AdminCommand command) throws IOException {
    ListCacheClustersRequest all = ListCacheClustersRequest.getDefaultInstance();
    return command
        .askOnce(CoordinateRequest.newBuilder().setListCacheClusters(all), AdminClient.BOUND)
        .getCacheClustersList();
  }

  private static List<HostPort> addresses(CacheCluster cluster) {
    return cluster.getServersList().stream()
        .map(server -> new HostPort(server.getHost(), server.getPort()))
        .toList();
  }
}
