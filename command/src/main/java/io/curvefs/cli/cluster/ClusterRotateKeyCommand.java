package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.SourceTokenWarnings;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.KeyStatus;
import io.curvefs.proto.RotationStep;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcClient;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Replaces the cluster key by taking all metaservers through each {@link RotationStep}. */
@Command(
    name = "rotate-key",
    description = {
      "Replace the cluster key while jobs run, for example after a backup has leaked."
          + " Existing tokens lose their admin rights at once, and stop working when the"
          + " grace period ends. Until then, give every host a new token; 'curvefs clients'"
          + " shows who still uses an old one.",
      "All metaservers must be up. The current user gets a new admin token. If"
          + " interrupted, run the command again."
    })
final class ClusterRotateKeyCommand extends MetaServerRequestCommand {
  private static final String ALL_UP =
      "all metaservers must be up, and accept this user's token as an admin token";
  private static final String UNFINISHED =
      "the cluster is working, but the rotation has not finished; run this command again";

  @Option(
      names = "--grace",
      paramLabel = "TIME",
      description = "Rotate the key, and accept old tokens for this long, such as 12h or 7d.")
  private @Nullable String grace;

  @Option(names = "--status", description = "Show how long old tokens are still accepted.")
  private boolean status;

  @Option(names = "--end", description = "End the grace period now.")
  private boolean end;

  @Override
  public Integer call() throws IOException {
    if (Stream.of(grace != null, status, end).filter(given -> given).count() != 1) {
      throw new IllegalArgumentException("give exactly one of --grace TIME, --status and --end");
    }
    int graceSeconds = grace == null ? 0 : DurationFormat.seconds("--grace", grace);
    try (AdminClient client = connect()) {
      if (end) {
        client.callCoordinator(CoordinateRequest.newBuilder().setEndGrace(true));
        new SettingsWait(client).forRevocation();
        System.out.println(
            "the grace period has ended. Holders of old tokens may still have the bucket keys:"
                + " rotate them now, with 'curvefs fs set'");
      } else if (status) {
        System.out.println(describe(ClientsCommand.listClients(client, "")));
      } else {
        rotate(client, graceSeconds);
        SourceTokenWarnings.print(SourceTokenWarnings.find(client, "", any -> true));
      }
    }
    return 0;
  }

  /** Describes the grace period, given the list of clients. */
  static String describe(CoordinateReply clients) {
    KeyStatus key = clients.getKeyStatus();
    if (key.getGeneration() == 0) {
      return "no rotation of the cluster key has been completed";
    }
    if (key.getOldTokensUntil() == 0) {
      return "the grace period of the last rotation has ended: old tokens are rejected";
    }
    long old =
        clients.getClientsList().stream()
            .filter(one -> one.getCaller().getGrant().getOldKey())
            .count();
    long unknown = clients.getClientsList().stream().filter(one -> !one.hasCaller()).count();
    return "%s; clients that use one: %d%s"
        .formatted(period(key), old, unknown == 0 ? "" : " (not heard from yet: " + unknown + ")");
  }

  private static String period(KeyStatus key) {
    return key.getOldTokensUntil() == 0
        ? "old tokens are rejected"
        : "old tokens are accepted until " + Instant.ofEpochSecond(key.getOldTokensUntil());
  }

  private void rotate(AdminClient client, int graceSeconds) throws IOException {
    List<ServerInfo> servers = ClusterEnableAuthCommand.servers(client);
    KeyStatus recorded = TokenCommand.list(client).getKeyStatus();
    try (RpcClient rpc = new RpcClient(1, client.credentials())) {
      List<AuthState> states = sendToAll(rpc, servers, KeyRequest.newBuilder(), ALL_UP);
      boolean isUnfinished =
          states.stream()
              .anyMatch(
                  state ->
                      state.hasStaged()
                          || state.getKey().getReplacedCount() > recorded.getGeneration());
      if (isUnfinished) {
        System.out.println("continuing an interrupted rotation");
      } else if (recorded.getOldTokensUntil() != 0) {
        throw new IOException(
            "the key has been rotated, and %s: to rotate it again, first end that period with --end"
                .formatted(period(recorded)));
      } else {
        stageNewKey(client, rpc, servers, new ClusterKey(states.get(0).getKey()));
      }
      step(rpc, servers, RotationStep.newBuilder().setUse(true));
      long until =
          states.stream()
              .map(AuthState::getKey)
              .filter(key -> key.getReplacedCount() > recorded.getGeneration())
              .mapToLong(key -> key.getPreviousUntil())
              .filter(begun -> begun != 0)
              .min()
              .orElse(Instant.now().getEpochSecond() + graceSeconds);
      step(rpc, servers, RotationStep.newBuilder().setBeginGrace(until));
    }
    CoordinateReply done;
    try {
      done = client.callCoordinator(CoordinateRequest.newBuilder().setRecordKey(true));
    } catch (IOException e) {
      throw new IOException(UNFINISHED + ": " + e.getMessage(), e);
    }
    System.out.println("the cluster key is rotated; " + period(done.getKeyStatus()));
    System.out.println(
        "give every host a new token ('curvefs cluster token create --fs NAME');"
            + " 'curvefs clients' shows who"
            + " still uses an old one. After the period, rotate the bucket keys and take a backup");
  }

  /**
   * Makes all servers accept a new key, and continues with an admin token for it. The token is
   * saved after all servers accept it, because clients that find it reject the old key, and before
   * any server uses the key, because an interrupted command needs it to continue.
   */
  private void stageNewKey(
      AdminClient client, RpcClient rpc, List<ServerInfo> servers, ClusterKey old)
      throws IOException {
    SecureRandom random = new SecureRandom();
    ClusterKey key = old.successor(random);
    List<String> addresses =
        servers.stream().map(one -> LeaderClient.address(one).toString()).toList();
    step(rpc, servers, RotationStep.newBuilder().setStage(key.material()));
    System.out.println("the new key was sent to " + String.join(", ", addresses));
    AccessToken admin =
        key.issue(Grant.newBuilder().setId(AccessToken.randomId(random)).build(), addresses);
    client.credentials().adopt(admin);
    sendToAll(rpc, servers, KeyRequest.newBuilder(), UNFINISHED); // unless another key was staged
    Path file =
        Objects.requireNonNullElseGet(
            tokenFile(), () -> Keyring.ofThisUser().fileFor("cluster-" + key + "-admin"));
    try {
      Keyring.append(file, admin, "for admins, by 'curvefs cluster rotate-key'");
    } catch (IOException e) {
      throw new IOException(
          ("the key was not rotated, because the new admin token cannot be saved in %s: name a"
                  + " writable copy of your token with --token-file")
              .formatted(file),
          e);
    }
    System.out.println(
        "new admin token saved in "
            + file
            + (tokenFile() == null && tokens().isExplicit()
                ? "; use it instead of $" + TokenSource.VARIABLE
                : ""));
  }

  private static void step(RpcClient rpc, List<ServerInfo> servers, RotationStep.Builder step)
      throws IOException {
    sendToAll(rpc, servers, KeyRequest.newBuilder().setRotate(step), UNFINISHED);
  }

  /** Sends a request to one server after the other, and returns their key states. */
  private static List<AuthState> sendToAll(
      RpcClient rpc, List<ServerInfo> servers, KeyRequest.Builder request, String onFailure)
      throws IOException {
    List<AuthState> states = new ArrayList<>();
    for (ServerInfo server : servers) {
      try {
        states.add(
            ClusterEnableAuthCommand.sendKeyRequest(rpc, LeaderClient.address(server), request));
      } catch (ErrorCodeException e) {
        throw new IOException(
            "%s: metaserver %d: %s".formatted(onFailure, server.getId(), e.getMessage()), e);
      }
    }
    return states;
  }
}
