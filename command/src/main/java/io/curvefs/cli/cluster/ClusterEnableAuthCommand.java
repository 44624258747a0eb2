package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.StorageKeyAudit;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.ShareKeysOption;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.AuthStage;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.Client;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.KeyReply;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.runtime.io.LocalHostName;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * Enables authentication by moving all metaservers through the stages of {@link AuthStage} and
 * waiting for the mounts to obtain tokens.
 */
@Command(
    name = "enable-auth",
    description = {
      "Enable token authentication and TLS on a running cluster.",
      "All metaservers must be up. Each running mount obtains a token for its file"
          + " system and stores it on its host; the current user gets an admin token. If"
          + " interrupted, run the command again."
    })
public final class ClusterEnableAuthCommand extends MetaServerRequestCommand {
  /** A mount that has not sent a heartbeat within this time has been fenced. */
  private static final Duration MOUNTS_TIMEOUT = Duration.ofSeconds(40);

  /** Time for in-flight plaintext requests between metaservers to complete. */
  private static final Duration SETTLE = Duration.ofSeconds(2);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);
  private static final Duration RPC_TIMEOUT = Duration.ofSeconds(15);

  @Option(
      names = "--force",
      description =
          "Enable authentication even if some mounts cannot obtain a token; their requests"
              + " then fail.")
  private boolean force;

  @Mixin private ShareKeysOption shareKeys;

  @Override
  public Integer call() throws IOException, InterruptedException {
    try (AdminClient client = connect();
        RpcClient anonymous = new RpcClient(1, ClientCredentials.anonymous())) {
      Map<HostPort, AuthState> open = serversWithoutAuth(anonymous, servers(client));
      if (open.isEmpty()) {
        System.out.println("authentication is already enabled");
        return 0;
      }
      StorageKeyAudit.of(client)
          .requireSafeTokensFor(clientsWithoutToken(client), shareKeys.isGiven());
      KeyMaterial key =
          open.values().stream()
              .filter(AuthState::hasKey)
              .map(AuthState::getKey)
              .findFirst()
              .orElseGet(() -> ClusterKey.generate(new SecureRandom()).material());
      advanceStage(anonymous, open.keySet(), key, AuthStage.AUTH_STAGE_KEY_INSTALLED);
      advanceStage(anonymous, open.keySet(), key, AuthStage.AUTH_STAGE_ENABLING);
      System.out.println("the metaservers now use TLS between each other");
      client.credentials().adopt(new ClusterKey(key).issue(Grant.getDefaultInstance(), List.of()));
      saveAdminToken(client, new ClusterKey(key));
      awaitMounts(client);
      advanceStage(anonymous, open.keySet(), key, AuthStage.AUTH_STAGE_ENFORCED);
      System.out.println(
          "authentication is enabled. 'curvefs cluster token list' shows the tokens that"
              + " mounts obtained; for other hosts, run 'curvefs cluster token create --fs"
              + " NAME'. Remove --no-auth and -o noauth from scripts and fstab");
      return 0;
    }
  }

  /** Returns the metaservers, all of which must have been started once. */
  static List<ServerInfo> servers(AdminClient client) throws IOException {
    Routing routing = client.route("", AdminClient.DEFAULT_TIMEOUT);
    Set<Integer> missing = new TreeSet<>();
    routing.getGroupsList().forEach(group -> missing.addAll(group.getServersList()));
    routing.getServersList().forEach(server -> missing.remove(server.getId()));
    if (!missing.isEmpty()) {
      throw new IOException(
          "metaservers " + missing + " have never been started: start them first");
    }
    return routing.getServersList();
  }

  /** Returns the key state of each server that does not enforce authentication yet. */
  private static Map<HostPort, AuthState> serversWithoutAuth(
      RpcClient anonymous, List<ServerInfo> servers) throws IOException {
    Map<HostPort, AuthState> open = new LinkedHashMap<>();
    for (ServerInfo server : servers) {
      HostPort address = LeaderClient.address(server);
      try {
        open.put(address, sendKeyRequest(anonymous, address, KeyRequest.newBuilder()));
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.NO_TOKEN) {
          throw new IOException(
              "all metaservers must be up; start server %s or remove it: %s"
                  .formatted(server.getId(), e.getMessage()),
              e);
        }
      }
    }
    return open;
  }

  private static void advanceStage(
      RpcClient anonymous, Set<HostPort> servers, KeyMaterial key, AuthStage authStage)
      throws IOException {
    for (HostPort server : servers) {
      try {
        sendKeyRequest(
            anonymous,
            server,
            KeyRequest.newBuilder()
                .setPut(AuthState.newBuilder().setKey(key).setAuthStage(authStage)));
      } catch (ErrorCodeException e) {
        throw new IOException(
            "the cluster is working, but authentication is not enabled yet; run this command"
                + " again: "
                + e.getMessage(),
            e);
      }
    }
  }

  static AuthState sendKeyRequest(RpcClient rpc, HostPort server, KeyRequest.Builder request)
      throws IOException {
    return AdminClient.await(
            rpc.call(server, RpcMethod.KEY, request.build(), KeyReply.class, RPC_TIMEOUT))
        .getState();
  }

  private static void saveAdminToken(AdminClient client, ClusterKey key) throws IOException {
    Path file = Keyring.ofThisUser().fileFor("cluster-" + key + "-admin");
    if (Keyring.readValid(file).isEmpty()) {
      String note = "of the user who enabled authentication, on " + LocalHostName.get();
      Keyring.append(file, TokenCommand.create(client, Grant.newBuilder(), note), note);
    }
    System.out.println("admin token saved in " + file);
  }

  private void awaitMounts(AdminClient client) throws IOException, InterruptedException {
    Thread.sleep(SETTLE.toMillis());
    Deadline deadline = Deadline.in(MOUNTS_TIMEOUT);
    int lastReported = 0;
    while (true) {
      List<Client> left = clientsWithoutToken(client);
      if (left.isEmpty() || deadline.hasPassed()) {
        requireNone(left);
        return;
      }
      if (left.size() != lastReported) {
        lastReported = left.size();
        System.out.println("mounts that still need a token: " + lastReported);
      }
      Thread.sleep(POLL_INTERVAL.toMillis());
    }
  }

  private static List<Client> clientsWithoutToken(AdminClient client) throws IOException {
    return ClientsCommand.listClients(client, "").getClientsList().stream()
        .filter(one -> !one.getCaller().hasGrant())
        .toList();
  }

  private void requireNone(List<Client> clients) throws IOException {
    if (!clients.isEmpty() && !force) {
      String names =
          clients.stream()
              .map(one -> one.getSession().getHost() + ":" + one.getSession().getMountPoint())
              .collect(Collectors.joining(", "));
      throw new IOException(
          "authentication was not enabled because these mounts have not obtained a token: check their logs and run this command again, or disconnect them with --force: "
              + names);
    }
  }
}
