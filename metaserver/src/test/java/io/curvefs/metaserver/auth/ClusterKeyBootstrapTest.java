package io.curvefs.metaserver.auth;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.ListTokensRequest;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.concurrent.CountDownLatch;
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

  private static ErrorCode asFounder(AuthenticatedServers servers, int founder) throws Exception {
    return servers.refusal(
        servers.client(ClientCredentials.anonymous()),
        1,
        RpcMethod.KEY,
        KeyRequest.newBuilder().setInitialServer(founder).build());
  }

  @Test
  @Tag("extended")
  void the_first_three_share_one_in_whatever_order_they_start_and_a_new_disk_needs_a_token()
      throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 3)) {
      CountDownLatch waits = new CountDownLatch(1);
      FutureTask<Boolean> third =
          new FutureTask<>(
              () -> {
                servers.start(3, false, waits::countDown);
                return true;
              });
      new Thread(third).start();
      waits.await();
      assertThatThrownBy(
              () ->
                  servers.call(servers.client(ClientCredentials.none()), 3, RpcMethod.HELLO, HELLO))
          .hasMessageContaining("is waiting for metaserver 1");
      servers.start(1);
      servers.start(2);
      third.get();

      RpcClient admin = servers.admin(3);
      AuthenticatedServers.await(() -> servers.ask(admin, listTokens()).getTokensCount() == 3);
      for (int id = 1; id <= 4; id++) {
        int founder = id;
        AuthenticatedServers.await(() -> asFounder(servers, founder) == ErrorCode.NO_TOKEN);
      }
      for (int id = 1; id <= 3; id++) {
        int server = id;
        assertThat(
                servers.refusal(
                    servers.client(ClientCredentials.none()), id, RpcMethod.HELLO, HELLO))
            .isEqualTo(ErrorCode.NO_TOKEN);
        AuthenticatedServers.await(
            () ->
                ((HelloReply) servers.call(admin, server, RpcMethod.HELLO, HELLO)).getGroupsCount()
                    > 0);
      }

      servers.stop(2);
      LocalFiles.deleteTree(servers.data(2));
      Path kept = Files.move(servers.tokenFile(2), directory.resolve("kept"));
      assertThatThrownBy(() -> servers.start(2)).hasMessageContaining("needs an admin token");
      Files.move(kept, servers.tokenFile(2));
      servers.start(2);
      assertThat(servers.refusal(admin, 2, RpcMethod.HELLO, HELLO)).isNull();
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
  void an_open_cluster_stays_so_at_later_starts_and_for_those_who_join() throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 1)) {
      servers.start(1, true, () -> {});
      servers.start(2);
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
