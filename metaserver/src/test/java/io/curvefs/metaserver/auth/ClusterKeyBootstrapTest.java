package io.curvefs.metaserver.auth;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.curvefs.error.ErrorCode;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeyReply;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.ListTokensRequest;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcHandler;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** How servers come by the key of their cluster. */
@Timeout(180)
class ClusterKeyBootstrapTest {
  private static final HelloRequest HELLO = HelloRequest.getDefaultInstance();

  @TempDir Path directory;

  private static CoordinateRequest.Builder listTokens() {
    return CoordinateRequest.newBuilder().setListTokens(ListTokensRequest.getDefaultInstance());
  }

  /** Starts a founder without {@code --no-auth}, and returns once it waits. */
  private static Future<?> startWaiting(AuthenticatedServers servers, int id) throws Exception {
    CompletableFuture<Boolean> waits = new CompletableFuture<>();
    FutureTask<?> started =
        new FutureTask<>(
            () -> {
              try {
                servers.start(id, false, () -> waits.complete(true));
                return null;
              } finally {
                waits.complete(false);
              }
            });
    new Thread(started).start();
    assertThat(waits.get()).as("server %d waits", id).isTrue();
    return started;
  }

  /** Returns the reason that a waiting server gives. */
  private static String reason(AuthenticatedServers servers, int id) {
    RpcClient anybody = servers.client(ClientCredentials.none());
    return catchThrowable(() -> servers.call(anybody, id, RpcMethod.HELLO, HELLO)).getMessage();
  }

  private static void awaitDataGroups(AuthenticatedServers servers, RpcClient client)
      throws Exception {
    for (int id = 1; id <= 3; id++) {
      int server = id;
      AuthenticatedServers.await(
          () ->
              ((HelloReply) servers.call(client, server, RpcMethod.HELLO, HELLO)).getGroupsCount()
                  > 0);
    }
  }

  @Test
  @Tag("extended")
  void founders_and_new_disks_wait_for_a_token_and_continue_when_it_appears() throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 3)) {
      Future<?> third = startWaiting(servers, 3);
      assertThat(reason(servers, 3)).contains("is waiting for metaserver 1");
      servers.start(1);
      Future<?> second = startWaiting(servers, 2);
      assertThat(reason(servers, 2))
          .contains("needs an admin token of metaserver 1")
          .endsWith("-m 600 /dev/stdin " + servers.tokenFile(2));
      servers.copyToken(1, 2, 3);
      second.get();
      third.get();

      RpcClient admin = servers.admin(3);
      awaitDataGroups(servers, admin);
      RpcClient anybody = servers.client(ClientCredentials.none());
      for (int id = 1; id <= 3; id++) {
        assertThat(servers.refusal(anybody, id, RpcMethod.HELLO, HELLO))
            .isEqualTo(ErrorCode.NO_TOKEN);
      }

      servers.stop(2);
      LocalFiles.deleteTree(servers.data(2));
      servers.start(2);
      assertThat(servers.refusal(admin, 2, RpcMethod.HELLO, HELLO)).isNull();

      // On a new host, the first server must not generate a second key.
      servers.stop(1);
      LocalFiles.deleteTree(servers.data(1));
      AccessToken foreign =
          ClusterKey.generate(new SecureRandom())
              .issue(Grant.newBuilder().setId(1).build(), List.of());
      Files.writeString(servers.tokenFile(1), foreign.text());
      Future<?> first = startWaiting(servers, 1);
      assertThat(reason(servers, 1)).contains("needs an admin token of metaserver 2");
      servers.copyToken(2, 1);
      first.get();
      assertThat(servers.refusal(servers.admin(3), 1, RpcMethod.HELLO, HELLO)).isNull();
    }
  }

  /** If root's copy created it, a server of another user could not store its own tokens there. */
  @Test
  @Tag("extended")
  void a_waiting_founder_creates_the_directory_for_the_token() throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 3)) {
      servers.start(1);
      Path copy = directory.resolve("config/tokens.d/metaserver");
      Runnable copyToken =
          () ->
              assertThatCode(() -> Files.copy(servers.tokenFile(1), copy))
                  .doesNotThrowAnyException();

      servers.start(2, new ClusterKeyConfig(false, copy), copyToken);

      assertThat(servers.refusal(servers.admin(1), 2, RpcMethod.HELLO, HELLO)).isNull();
    }
  }

  @Test
  @Tag("extended")
  void a_caller_from_the_address_of_a_founder_gets_no_key() throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 3)) {
      servers.start(1);
      KeyRequest asServerTwoOfEarlierRelease = KeyRequest.parseFrom(new byte[] {8, 2});

      RpcClient withoutToken = servers.client(ClientCredentials.anonymous());
      assertThat(servers.refusal(withoutToken, 1, RpcMethod.KEY, asServerTwoOfEarlierRelease))
          .isEqualTo(ErrorCode.NO_TOKEN);
    }
  }

  @Test
  @Tag("extended")
  void a_peer_without_authentication_does_not_turn_it_off() throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 3)) {
      servers.start(3, true, () -> {});
      Future<?> first = startWaiting(servers, 1);
      assertThat(reason(servers, 1)).contains("refuses the server at " + servers.address(3));
      assertThat(servers.tokenFile(1)).doesNotExist();

      servers.stop(3);
      first.get();
      servers.stop(1);
      servers.start(3, true, () -> {});
      first = startWaiting(servers, 1); // although it has a key now
      assertThat(reason(servers, 1)).contains("--no-auth");
      servers.stop(3);
      first.get();

      assertThat(servers.refusal(servers.admin(1), 1, RpcMethod.HELLO, HELLO)).isNull();
      assertThat(
              servers.refusal(servers.client(ClientCredentials.none()), 1, RpcMethod.HELLO, HELLO))
          .isEqualTo(ErrorCode.NO_TOKEN);
    }
  }

  @Test
  @Tag("extended")
  void a_key_is_not_taken_from_a_server_that_no_token_identifies() throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 1)) {
      KeyReply offer =
          KeyReply.newBuilder()
              .setState(
                  ClusterKeyStore.enforcedKey(ClusterKey.generate(new SecureRandom()).material()))
              .build();
      RpcHandler offersItsKey =
          (method, request, deadline) ->
              method == RpcMethod.KEY
                  ? CompletableFuture.completedFuture(offer)
                  : RpcErrors.failedWith(ErrorCode.NO_TOKEN, "authentication required");
      RpcServer stranger =
          RpcServer.start(servers.address(1), 1, ConnectionAcceptor.unauthenticated(offersItsKey));
      try (stranger) {
        assertThatThrownBy(() -> servers.start(2, new ClusterKeyConfig(false, null), () -> {}))
            .hasMessageMatching("(?s).*(needs an admin token|no metaserver responds).*");
      }
      assertThat(servers.data(2).resolve("identity.properties")).content().doesNotContain("key=");
    }
  }

  @Test
  @Tag("extended")
  void one_that_joins_needs_that_of_an_admin_and_knows_what_is_revoked_without_the_others()
      throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 1)) {
      servers.start(1);
      RpcClient admin = servers.admin(1);
      AccessToken reader = servers.create(admin, Grant.newBuilder().setId(1).setReadOnly(true));
      Files.writeString(servers.tokenFile(2), reader.text());
      assertThatThrownBy(() -> servers.start(2)).hasMessageContaining("needs an admin token");

      Files.writeString(
          servers.tokenFile(2), servers.create(admin, Grant.newBuilder().setId(2)).text());
      servers.start(2);
      RpcClient revoked = servers.client(reader);
      servers.ask(admin, CoordinateRequest.newBuilder().setRevokeToken(1));
      AuthenticatedServers.await(
          () -> servers.refusal(revoked, 2, RpcMethod.HELLO, HELLO) == ErrorCode.BAD_TOKEN);

      servers.stop(1);
      servers.stop(2);
      servers.start(2, true, () -> {});
      assertThat(servers.refusal(servers.client(reader), 2, RpcMethod.HELLO, HELLO))
          .isEqualTo(ErrorCode.BAD_TOKEN);
      assertThat(
              servers.refusal(servers.client(ClientCredentials.none()), 2, RpcMethod.HELLO, HELLO))
          .isEqualTo(ErrorCode.NO_TOKEN);
    }
  }

  @Test
  void admins_who_have_revoked_their_last_token_get_another_by_a_restart() throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 1)) {
      servers.start(1);
      RpcClient admin = servers.admin(1);
      AuthenticatedServers.await(() -> servers.ask(admin, listTokens()).getTokensCount() == 1);
      long own = servers.ask(admin, listTokens()).getTokens(0).getGrant().getId();
      servers.ask(admin, CoordinateRequest.newBuilder().setRevokeToken(own));
      AuthenticatedServers.await(
          () -> servers.refusal(admin, 1, RpcMethod.HELLO, HELLO) == ErrorCode.BAD_TOKEN);

      servers.stop(1);
      servers.start(1);

      assertThat(servers.refusal(servers.admin(1), 1, RpcMethod.HELLO, HELLO)).isNull();
      assertThat(
              PosixFilePermissions.toString(
                  Files.getPosixFilePermissions(servers.data(1).resolve("identity.properties"))))
          .isEqualTo("rw-------");
    }
  }

  @Test
  void an_open_cluster_stays_so_at_later_starts_and_is_joined_only_on_request() throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 1)) {
      servers.start(1, true, () -> {});
      assertThatThrownBy(() -> servers.start(2)).hasMessageContaining("--no-auth");
      servers.start(2, true, () -> {});
      AuthenticatedServers.await(() -> DataDirectory.isEstablished(servers.data(1)));
      servers.stop(1);
      servers.start(1);

      RpcClient anybody = servers.client(ClientCredentials.none());
      assertThat(servers.refusal(anybody, 1, RpcMethod.HELLO, HELLO)).isNull();
      assertThat(servers.refusal(anybody, 2, RpcMethod.HELLO, HELLO)).isNull();
      assertThatThrownBy(() -> servers.ask(anybody, listTokens()))
          .hasMessageContaining("'curvefs cluster enable-auth'");
    }
  }
}
