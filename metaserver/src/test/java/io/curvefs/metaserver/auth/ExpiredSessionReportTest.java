package io.curvefs.metaserver.auth;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.proto.AuthenticateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcHandler;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import java.net.InetAddress;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ExpiredSessionReportTest {
  @ParameterizedTest
  @CsvSource({"true, 0", "false, 7"})
  void only_a_token_that_can_write_gives_up_the_removed_files_of_an_expired_session(
      boolean isReadOnly, int passedOn, @TempDir Path directory) throws Exception {
    SecureRandom random = new SecureRandom();
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 1)) {
      MetaServerConfig config =
          servers.config(1, new ClusterKeyConfig(false, servers.tokenFile(1)));
      try (DataDirectory data = DataDirectory.open(config, random)) {
        ClusterKeyStore keys = new ClusterKeyStore(data, config, Scheduler.SYSTEM, random);
        keys.generateKey();
        AccessToken token =
            keys.key()
                .issue(Grant.newBuilder().setId(1).setReadOnly(isReadOnly).build(), List.of());
        RpcHandler echo = (method, request, deadline) -> CompletableFuture.completedFuture(request);
        RpcHandler connection =
            new RequestAuthorizer(keys, null, Scheduler.SYSTEM, Runnable::run, echo)
                .accept(InetAddress.getLoopbackAddress(), true);
        Deadline deadline = Deadline.in(AuthenticatedServers.BOUND);
        AuthenticateRequest enter =
            AuthenticateRequest.newBuilder().addTokens(token.content().getSigned()).build();
        connection.handle(RpcMethod.AUTHENTICATE, enter, deadline).join();

        KeepOpenRequest report = KeepOpenRequest.newBuilder().setPreviousSession(7).build();
        assertThat(connection.handle(RpcMethod.KEEP_OPEN, report, deadline).join())
            .isEqualTo(report.toBuilder().setPreviousSession(passedOn).build());
      }
    }
  }
}
