package io.curvefs.metaserver.auth;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.proto.Grant;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.RpcClient;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
@Tag("extended")
class DamagedTokenFileTest {
  @TempDir Path directory;

  @Test
  void every_authentication_failure_names_the_skipped_line() throws Exception {
    try (AuthenticatedServers servers = new AuthenticatedServers(directory, 1)) {
      servers.start(1);
      AccessToken valid = servers.create(servers.admin(1), Grant.newBuilder().setId(1));
      AccessToken foreign = ClusterKey.generate(new SecureRandom()).issue(valid.grant(), List.of());
      AccessToken rejected =
          new AccessToken(
              valid.content().toBuilder().setSigned(foreign.content().getSigned()).build());
      Path file = directory.resolve("tokens");

      for (String firstLine : List.of("# no other token", foreign.text(), rejected.text())) {
        Files.write(file, List.of(firstLine, valid.text().substring(0, 60)));
        RpcClient client =
            servers.client(ClientCredentials.of(new Keyring(List.of(directory)), ""));

        assertThatThrownBy(() -> servers.create(client, Grant.newBuilder().setId(1)))
            .hasMessageEndingWith(
                "; skipped " + file + ", line 2: invalid token (it is truncated or mistyped)");
      }
    }
  }
}
