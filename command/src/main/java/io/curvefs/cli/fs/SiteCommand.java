package io.curvefs.cli.fs;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.RemoveSiteRequest;
import io.curvefs.proto.Site;
import io.curvefs.proto.SiteStatus;
import io.curvefs.slice.Sites;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Manages the sites of file systems. */
@Command(
    name = "site",
    description = {
      "Manage sites: hosts far from the bucket, with their own shared cache.",
      "A mount names its site with -o site=NAME."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      SiteAddCommand.class,
      SiteCommand.SiteListCommand.class,
      SiteCommand.SiteRemoveCommand.class
    })
public final class SiteCommand {
  private static List<SiteStatus> list(AdminClient client, String fileSystem) throws IOException {
    return client
        .callCoordinator(
            CoordinateRequest.newBuilder()
                .setListSites(ListFsRequest.newBuilder().setName(fileSystem)))
        .getSitesList();
  }

  @Command(
      name = "list",
      description =
          "List the sites, their mounts, and the bytes read from the primary bucket, the replica"
              + " and the shared cache.")
  static final class SiteListCommand extends MetaServerRequestCommand {
    @Option(names = "--fs", paramLabel = "NAME", description = "File system name. Default: all")
    private String fileSystem = "";

    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    @Override
    public String targetFileSystem() {
      return fileSystem;
    }

    @Override
    public Integer call() throws IOException {
      List<SiteStatus> sites;
      try (AdminClient client = connect()) {
        sites = list(client, fileSystem);
      }
      if (json) {
        JsonOutput.print(sites.stream().map(SiteListCommand::toJson).toList());
      } else if (sites.isEmpty()) {
        System.out.println("no sites: add one with 'curvefs site add'");
      } else {
        System.out.print(table(sites));
        System.out.println("bytes read since " + TimeFormat.LOCAL.format(since(sites.get(0))));
      }
      return 0;
    }

    private static Instant since(SiteStatus status) {
      return Instant.ofEpochSecond(status.getReadsSince().getSeconds());
    }

    private static JsonObject toJson(SiteStatus status) {
      Site site = status.getSite();
      ObjectStoreConfig replica = site.getReplica();
      return new JsonObject()
          .with("name", site.getName())
          .with("file_system", status.getFileSystem())
          .with("cache_cluster", site.getCacheCluster())
          .with("endpoint", site.getEndpoint())
          .withIf(
              site.hasReplica(),
              "replica",
              new JsonObject()
                  .with("bucket", replica.getBucket())
                  .with("endpoint", replica.getEndpoint())
                  .with("region", replica.getRegion())
                  .with("addressing_style", replica.getVirtualHost() ? "virtual" : "path"))
          .with("mounts", status.getMounts())
          .with("primary_read_bytes", status.getReads().getPrimaryBytes())
          .with("replica_read_bytes", status.getReads().getReplicaBytes())
          .with("cache_read_bytes", status.getReads().getCacheBytes())
          .with("counted_since", since(status).toString());
    }

    private static TextTable table(List<SiteStatus> sites) {
      TextTable table =
          new TextTable(
              "SITE",
              "FILE SYSTEM",
              "CACHE CLUSTER",
              "ENDPOINT",
              "REPLICA",
              "MOUNTS",
              "FROM PRIMARY",
              "FROM REPLICA",
              "FROM CACHE");
      for (SiteStatus status : sites) {
        Site site = status.getSite();
        table.row(
            site.getName(),
            status.getFileSystem(),
            site.getCacheCluster().isEmpty() ? "-" : site.getCacheCluster(),
            site.getEndpoint().isEmpty() ? "-" : site.getEndpoint(),
            site.hasReplica() ? "s3://" + site.getReplica().getBucket() : "-",
            status.getMounts(),
            ByteSize.text(status.getReads().getPrimaryBytes()),
            ByteSize.text(status.getReads().getReplicaBytes()),
            ByteSize.text(status.getReads().getCacheBytes()));
      }
      return table;
    }
  }

  @Command(name = "remove", description = "Remove a site. Its cache cluster and its replica stay.")
  static final class SiteRemoveCommand extends MetaServerRequestCommand {
    @Parameters(index = "0", paramLabel = "NAME", description = "Site name.")
    private String name = "";

    @Option(names = "--fs", paramLabel = "NAME", required = true, description = "File system name.")
    private String fileSystem = "";

    @Option(names = "--force", description = "Remove the site even if it has mounts.")
    private boolean force;

    @Override
    public String targetFileSystem() {
      return fileSystem;
    }

    @Override
    public Integer call() throws IOException {
      try (AdminClient client = connect()) {
        Sites.require(client.route(fileSystem, AdminClient.DEFAULT_TIMEOUT).getFileSystem(), name);
        for (SiteStatus status : list(client, fileSystem)) {
          if (!force && status.getSite().getName().equals(name) && status.getMounts() > 0) {
            throw new IOException(
                ("site '%s' has mounts (see 'curvefs clients'): unmount them, or add --force to"
                        + " let them read from the bucket without a shared cache")
                    .formatted(name));
          }
        }
        client.callCoordinator(
            CoordinateRequest.newBuilder()
                .setRemoveSite(
                    RemoveSiteRequest.newBuilder().setFileSystem(fileSystem).setName(name)),
            AdminClient.DEFAULT_TIMEOUT);
        new SettingsWait(client).forServersAndMounts(fileSystem);
      }
      System.out.printf("removed site '%s' from file system '%s'%n", name, fileSystem);
      return 0;
    }
  }
}
