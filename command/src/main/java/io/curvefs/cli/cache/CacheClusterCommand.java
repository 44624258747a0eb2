package io.curvefs.cli.cache;

import io.curvefs.admin.cache.MemcachedProbe;
import io.curvefs.admin.cache.MemcachedProbe.ProbeResult;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.cache.memcached.MemcachedServerCapacity;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.BindCacheClusterRequest;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheClusterStatus;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.RemoveCacheClusterRequest;
import io.curvefs.proto.Site;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Manages the memcached clusters that the mounts of a file system share. */
@Command(
    name = "cachecluster",
    description = {
      "Manage memcached clusters that mounts use as a shared cache.",
      "memcached has no authentication: keep its ports inside the cluster's network."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      CacheClusterCommand.CacheClusterAddCommand.class,
      CacheClusterCommand.AddServer.class,
      CacheClusterCommand.RemoveServer.class,
      CacheClusterCommand.CacheClusterListCommand.class,
      CacheClusterCommand.CacheClusterRemoveCommand.class,
      CacheClusterCommand.CacheClusterBindCommand.class,
      CacheClusterCommand.CacheClusterUnbindCommand.class
    })
public final class CacheClusterCommand {
  private static final String ITEM_SIZE_HINT = "start it with '-I 1m' or more";

  private static final String SERVERS_LABEL = "HOST:PORT[=WEIGHT][,...]";

  private static final String SERVERS_HELP =
      "Addresses of the memcached servers. Each holds blocks in proportion to its weight, 1 to 10000. Default: its current weight, else derived from its capacity";

  abstract static class NamedCacheClusterCommand extends MetaServerRequestCommand {
    @Parameters(index = "0", paramLabel = "NAME", description = "Cache cluster name.")
    String name;
  }

  @Command(
      name = "add",
      description = {
        "Register memcached servers as a named cache cluster. Each server is checked first.",
        "With --replace, these servers replace those of an existing cluster."
      })
  static final class CacheClusterAddCommand extends NamedCacheClusterCommand {
    @Parameters(
        index = "1..*",
        arity = "1..*",
        paramLabel = SERVERS_LABEL,
        description = SERVERS_HELP)
    private List<String> addresses;

    @Option(names = "--replace", description = "Replace the servers of an existing cluster.")
    private boolean replace;

    @Option(names = "--force", description = "Skip the check that the servers are reachable.")
    private boolean force;

    @Override
    public Integer call() throws IOException {
      List<CacheMembers.Given> given = CacheMembers.Given.parseAll(String.join(" ", addresses));
      List<HostPort> listed = given.stream().map(CacheMembers.Given::address).toList();
      Map<HostPort, Long> capacities = force ? Map.of() : probe(listed, List.of());
      CacheClusterEditor.Change change;
      try (AdminClient client = connect()) {
        change =
            new CacheClusterEditor(client, name)
                .put(current -> current.filter(listed::contains).with(given, capacities), replace);
      }
      if (change.before().weights().isEmpty()) {
        if (replace) {
          System.err.printf(
              "curvefs: warning: there was no memcached cluster '%s' to replace, so it was added; no other was changed%n",
              name);
        }
        System.out.printf(
            "%s; 'curvefs cachecluster bind' lets a file system use it%n",
            size(name, change.after()));
        printWeights(change.after());
      } else {
        report(name, change);
      }
      return 0;
    }

    static void requireUsable(List<ProbeResult> asked) throws IOException {
      List<ProbeResult> unresponsive =
          asked.stream().filter(state -> !state.isResponsive()).toList();
      if (!unresponsive.isEmpty()) {
        throw new IOException(
            named(unresponsive)
                + " does not respond: "
                + unresponsive.get(0).problem()
                + ": check that it is running and reachable from this host, or register it anyway"
                + " with --force");
      }
      List<ProbeResult> narrow = asked.stream().filter(ProbeResult::isItemLimitTooSmall).toList();
      if (!narrow.isEmpty()) {
        throw new IOException(
            "%s accepts items up to %s, which is too small for block parts: %s"
                .formatted(
                    named(narrow), ByteSize.text(narrow.get(0).itemBytesMax()), ITEM_SIZE_HINT));
      }
    }

    private static String named(List<ProbeResult> states) {
      String more = states.size() == 1 ? "" : " (and " + (states.size() - 1) + " more)";
      return "memcached server " + states.get(0).server() + more;
    }
  }

  @Command(
      name = "add-server",
      description = {
        "Add memcached servers to a cache cluster, or change their weights.",
        "Mounts keep running, and only the share of these servers moves."
      })
  static final class AddServer extends NamedCacheClusterCommand {
    @Parameters(
        index = "1..*",
        arity = "1..*",
        paramLabel = SERVERS_LABEL,
        description = SERVERS_HELP)
    private List<String> addresses;

    @Option(names = "--force", description = "Skip the check that the servers are reachable.")
    private boolean force;

    @Override
    public Integer call() throws IOException {
      List<CacheMembers.Given> given = CacheMembers.Given.parseAll(String.join(" ", addresses));
      List<HostPort> listed = given.stream().map(CacheMembers.Given::address).toList();
      try (AdminClient client = connect()) {
        CacheClusterEditor editor = new CacheClusterEditor(client, name);
        List<HostPort> members = MemcachedProbe.addresses(editor.require());
        Map<HostPort, Long> capacities = force ? Map.of() : probe(listed, members);
        report(name, editor.update(current -> current.with(given, capacities)));
      }
      return 0;
    }
  }

  @Command(
      name = "remove-server",
      description = {
        "Remove memcached servers from a cache cluster. They are not contacted.",
        "Mounts keep running, and fetch only the share of these servers again."
      })
  static final class RemoveServer extends NamedCacheClusterCommand {
    @Parameters(
        index = "1..*",
        arity = "1..*",
        paramLabel = "HOST:PORT[,...]",
        description = "Addresses of the servers, as 'list' shows them.")
    private List<String> addresses;

    @Override
    public Integer call() throws IOException {
      List<HostPort> listed =
          CacheMembers.Given.parseAll(String.join(" ", addresses)).stream()
              .map(CacheMembers.Given::address)
              .toList();
      try (AdminClient client = connect()) {
        CacheClusterEditor editor = new CacheClusterEditor(client, name);
        List<HostPort> members = MemcachedProbe.addresses(editor.require());
        for (HostPort server : listed) {
          if (!members.contains(server)) {
            throw new IOException(
                "%s is not a server of memcached cluster '%s': 'curvefs cachecluster list' shows its servers"
                    .formatted(server, name));
          }
        }
        report(name, editor.update(current -> without(current, listed)));
      }
      return 0;
    }

    private CacheMembers without(CacheMembers current, List<HostPort> listed) throws IOException {
      CacheMembers left = current.filter(server -> !listed.contains(server));
      if (left.weights().isEmpty()) {
        throw new IOException(
            "memcached cluster '%s' would have no servers: add another first, or use 'curvefs cachecluster unbind' and 'remove'"
                .formatted(name));
      }
      return left;
    }
  }

  /**
   * The capacities of the servers that respond, in bytes.
   *
   * @throws IOException unless all required servers are usable
   */
  private static Map<HostPort, Long> probe(List<HostPort> required, List<HostPort> others)
      throws IOException {
    List<ProbeResult> states =
        MemcachedProbe.probeAll(
            Stream.concat(required.stream(), others.stream()).distinct().toList());
    CacheClusterAddCommand.requireUsable(states.subList(0, required.size()));
    return states.stream()
        .filter(ProbeResult::isResponsive)
        .collect(Collectors.toMap(ProbeResult::server, state -> state.capacity().usableBytes()));
  }

  private static String size(String name, CacheMembers members) {
    int count = members.weights().size();
    return "memcached cluster '%s' has %d server%s".formatted(name, count, count == 1 ? "" : "s");
  }

  private static void report(String name, CacheClusterEditor.Change change) {
    if (change.before().equals(change.after())) {
      System.out.println(size(name, change.after()) + "; nothing changed");
      return;
    }
    System.out.printf(
        "%s; about %.0f%% of the blocks move%n",
        size(name, change.after()), 100 * change.before().movedTo(change.after()));
    printWeights(change.after());
  }

  private static void printWeights(CacheMembers members) {
    if (members.weights().values().stream().distinct().count() > 1) {
      for (HostPort server : members.weights().keySet()) {
        System.out.printf("  %-32s %s%n", server, weightText(members, server));
      }
    }
  }

  private static String weightText(CacheMembers members, HostPort server) {
    return "weight %d (%.0f%%)"
        .formatted(members.weights().get(server), 100 * members.share(server));
  }

  @Command(
      name = "list",
      description =
          "List cache clusters, the file systems that use them, and each server's status.")
  static final class CacheClusterListCommand extends MetaServerRequestCommand {
    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    @Override
    public Integer call() throws IOException {
      List<CacheClusterStatus> all;
      try (AdminClient client = connect()) {
        all = CacheClusterEditor.list(client);
      }
      List<HostPort> everyServer =
          all.stream()
              .flatMap(status -> MemcachedProbe.addresses(status.getCluster()).stream())
              .distinct()
              .toList();
      Map<HostPort, ProbeResult> states = new LinkedHashMap<>();
      MemcachedProbe.probeAll(everyServer).forEach(state -> states.put(state.server(), state));
      if (json) {
        JsonOutput.print(all.stream().map(status -> describe(status, states)).toList());
        return 0;
      }
      for (CacheClusterStatus status : all) {
        String users = String.join(", ", status.getFileSystemsList());
        System.out.printf(
            "%s  (%s)%n",
            status.getCluster().getName(), users.isEmpty() ? "not used" : "used by " + users);
        for (HostPort server : MemcachedProbe.addresses(status.getCluster())) {
          System.out.printf(
              "  %-32s %s, %s%n",
              server,
              weightText(CacheMembers.of(status.getCluster()), server),
              text(stateOf(server, states)));
        }
      }
      return 0;
    }

    private static ProbeResult stateOf(HostPort server, Map<HostPort, ProbeResult> states) {
      return Objects.requireNonNull(states.get(server), "every server was asked");
    }

    private static String text(ProbeResult state) {
      return state.isResponsive()
          ? "memcached %s, %s of %s%s, items up to %s%s"
              .formatted(
                  state.version(),
                  ByteSize.text(state.bytesUsed()),
                  ByteSize.text(state.capacity().totalBytes()),
                  ssdText(state.capacity()),
                  ByteSize.text(state.itemBytesMax()),
                  state.isItemLimitTooSmall() ? ", too small to be used: " + ITEM_SIZE_HINT : "")
          : "does not respond: " + state.problem();
    }

    private static String ssdText(MemcachedServerCapacity capacity) {
      if (!capacity.hasSsd()) {
        return "";
      }
      return " (%s memory, %s SSD%s)"
          .formatted(
              ByteSize.text(capacity.memoryBytes()),
              ByteSize.text(capacity.ssdBytes()),
              capacity.flushesAtOnce()
                  ? ""
                  : "; start it with '-o ext_item_age=0' to avoid evictions");
    }

    private static JsonObject describe(
        CacheClusterStatus status, Map<HostPort, ProbeResult> states) {
      return new JsonObject()
          .with("name", status.getCluster().getName())
          .with("version", status.getCluster().getVersion())
          .with("file_systems", List.copyOf(status.getFileSystemsList()))
          .with(
              "servers",
              CacheMembers.of(status.getCluster()).weights().entrySet().stream()
                  .map(
                      server ->
                          stateOf(server.getKey(), states)
                              .toJson()
                              .with("weight", server.getValue()))
                  .toList());
    }
  }

  @Command(
      name = "remove",
      description =
          "Unregister a cache cluster that no file system uses. Its servers are not touched.")
  static final class CacheClusterRemoveCommand extends NamedCacheClusterCommand {
    @Override
    public Integer call() throws IOException {
      try (AdminClient client = connect()) {
        CacheCluster seen = new CacheClusterEditor(client, name).require();
        RemoveCacheClusterRequest.Builder request =
            RemoveCacheClusterRequest.newBuilder().setName(name).setVersion(seen.getVersion());
        client.callCoordinator(
            CoordinateRequest.newBuilder().setRemoveCacheCluster(request),
            AdminClient.DEFAULT_TIMEOUT);
      }
      System.out.println("memcached cluster '" + name + "' is removed");
      return 0;
    }
  }

  @Command(
      name = "bind",
      description = {
        "Make a file system use a cache cluster, replacing any previous one.",
        "Running mounts switch at once."
      })
  static final class CacheClusterBindCommand extends NamedCacheClusterCommand {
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
      System.out.printf("file system '%s' uses memcached cluster '%s'%n", fileSystem, name);
      return 0;
    }
  }

  @Command(name = "unbind", description = "Stop a file system's mounts from using memcached.")
  static final class CacheClusterUnbindCommand extends MetaServerRequestCommand {
    @Option(
        names = "--fs",
        required = true,
        paramLabel = "FSNAME",
        description = "File system name.")
    private String fileSystem;

    @Override
    public Integer call() throws IOException {
      bind(this, fileSystem, "");
      System.out.printf("file system '%s' uses no memcached cluster%n", fileSystem);
      try (AdminClient client = connect()) {
        for (Site site :
            client.route(fileSystem, AdminClient.DEFAULT_TIMEOUT).getFileSystem().getSitesList()) {
          if (!site.getCacheCluster().isEmpty()) {
            System.err.printf(
                "curvefs: warning: site '%s' still uses memcached cluster '%s': change it with 'curvefs site add --replace'%n",
                site.getName(), site.getCacheCluster());
          }
        }
      }
      return 0;
    }
  }

  private static void bind(MetaServerRequestCommand command, String fileSystem, String cluster)
      throws IOException {
    BindCacheClusterRequest.Builder request =
        BindCacheClusterRequest.newBuilder().setFileSystem(fileSystem).setCluster(cluster);
    try (AdminClient client = command.connect()) {
      client.callCoordinator(
          CoordinateRequest.newBuilder().setBindCacheCluster(request), AdminClient.DEFAULT_TIMEOUT);
      new SettingsWait(client).forServersAndMounts(fileSystem);
    }
  }
}
