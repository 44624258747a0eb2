package io.curvefs.cli.cluster;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.Client;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.AccessToken;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Lists the clients that have a session. */
@Command(
    name = "clients",
    description = {
      "List the mounts and commands that have a session. Shows each client's location,"
          + " version and token, the time since its last heartbeat (sent every 4 s; a client"
          + " is fenced after 20 s), how many cluster changes it has not received, how"
          + " much of its write-back journal is not uploaded, and how often its process was"
          + " restarted after a crash or upgraded."
    })
public final class ClientsCommand extends MetaServerRequestCommand {
  @Parameters(
      index = "0",
      arity = "0..1",
      paramLabel = "NAME",
      description = "File system name. Default: all")
  private String name = "";

  @Option(
      names = "--absent",
      description =
          "List instead the clients that have lost their session, and for which removed files are kept.")
  private boolean absent;

  @Option(
      names = "--release",
      paramLabel = "SESSION",
      description =
          "Let the removed files of an absent client be deleted. If it returns, its programs get errors from them.")
  private @Nullable Integer release;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public String targetFileSystem() {
    return name;
  }

  /** Lists the clients of the named file system, or of all for an empty name. */
  static CoordinateReply listClients(AdminClient client, String fileSystem) throws IOException {
    return client.callCoordinator(
        CoordinateRequest.newBuilder()
            .setListClients(ListFsRequest.newBuilder().setName(fileSystem)));
  }

  @Override
  public Integer call() throws IOException {
    CoordinateReply reply;
    try (AdminClient client = connect()) {
      if (absent || release != null) {
        new AbsentClientsReport(client, name, json).run(release);
        return 0;
      }
      reply = listClients(client, name);
    }
    if (json) {
      JsonOutput.print(
          reply.getClientsList().stream()
              .map(client -> toJson(client, reply.getRoutingEpoch()))
              .toList());
    } else if (reply.getClientsCount() == 0) {
      System.out.println("no clients are connected");
    } else {
      System.out.print(table(reply));
      if (reply.getKeyStatus().getOldTokensUntil() != 0) {
        System.out.println(ClusterRotateKeyCommand.describe(reply));
      }
    }
    return 0;
  }

  private static JsonObject toJson(Client client, long epoch) {
    Session session = client.getSession();
    boolean hasSentHeartbeat = client.getRoutingEpoch() != 0;
    boolean reportsVersion = !session.getVersion().isEmpty();
    return new JsonObject()
        .with("session", session.getId())
        .with("file_system", client.getFileSystem())
        .with("host", session.getHost())
        .withIf(client.hasCaller(), "address", client.getCaller().getAddress())
        .with("mount_point", session.getMountPoint())
        .withIf(!session.getCsiVolume().isEmpty(), "csi_volume", session.getCsiVolume())
        .withIf(!session.getSite().isEmpty(), "site", session.getSite())
        .with("pid", session.getPid())
        .with("read_only", session.getReadOnly())
        .withIf(reportsVersion, "version", session.getVersion())
        .withIf(
            client.getCaller().hasGrant(),
            "token_id",
            AccessToken.idText(client.getCaller().getGrant().getId()))
        .withIf(
            client.getCaller().hasGrant(), "old_token", client.getCaller().getGrant().getOldKey())
        .withIf(
            session.hasSince(),
            "since",
            Instant.ofEpochSecond(session.getSince().getSeconds()).toString())
        .with("silent_seconds", client.getHeartbeatAgeMillis() / 1000.0)
        .withIf(hasSentHeartbeat, "changes_behind", epoch - client.getRoutingEpoch())
        .withIf(hasSentHeartbeat && reportsVersion, "staged_bytes", client.getStagedBytes())
        .withIf(client.hasWorker(), "crashes", client.getWorker().getCrashes())
        .withIf(client.hasWorker(), "upgrades", client.getWorker().getUpgrades());
  }

  private static TextTable table(CoordinateReply reply) {
    TextTable table =
        new TextTable(
            "SESSION",
            "FILE SYSTEM",
            "HOST",
            "ADDRESS",
            "MOUNT",
            "PID",
            "VERSION",
            "TOKEN",
            "SILENT",
            "BEHIND",
            "STAGED",
            "CRASHES",
            "UPGRADES");
    for (Client client : reply.getClientsList()) {
      Session session = client.getSession();
      JsonObject known = toJson(client, reply.getRoutingEpoch());
      table.row(
          session.getId(),
          client.getFileSystem(),
          session.getHost() + (session.getSite().isEmpty() ? "" : " (" + session.getSite() + ")"),
          known.getOrDefault("address", "-"),
          known.getOrDefault("csi_volume", session.getMountPoint())
              + (session.getReadOnly() ? " (ro)" : ""),
          session.getPid(),
          known.getOrDefault("version", "earlier"),
          known.getOrDefault("token_id", "-")
              + (client.getCaller().getGrant().getOldKey() ? " (old)" : ""),
          DurationFormat.approximate(Duration.ofMillis(client.getHeartbeatAgeMillis())),
          known.getOrDefault("changes_behind", "-"),
          known.containsKey("staged_bytes") ? ByteSize.text(client.getStagedBytes()) : "-",
          known.getOrDefault("crashes", "-"),
          known.getOrDefault("upgrades", "-"));
    }
    return table;
  }
}
