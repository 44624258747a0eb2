package io.curvefs.runtime.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.proto.Grant;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which servers and which token files a client trusts. */
class ClientCredentialsTest {
  private static final AccessToken TOKEN =
      ClusterKey.generate(new SecureRandom())
          .issue(Grant.newBuilder().setId(1).build(), List.of("elsewhere:6700"));

  @TempDir Path directory;
  private Path file;
  private Keyring keyring;

  @BeforeEach
  void storeToken() throws IOException {
    keyring = new Keyring(List.of(directory.resolve("curvefs")));
    file = keyring.fileFor("train");
    Keyring.append(file, TOKEN, "");
    for (Path above : List.of(directory, directory.resolve("curvefs"), file.getParent())) {
      chmod(above, "rwx--x--x");
    }
  }

  private static void chmod(Path path, String mode) throws IOException {
    Files.setPosixFilePermissions(path, PosixFilePermissions.fromString(mode));
  }

  private static void hello(RpcServer server, TokenSource tokens) {
    try (RpcClient client = new RpcClient(1, ClientCredentials.of(tokens, ""))) {
      client
          .call(
              new HostPort("127.0.0.1", server.port()),
              RpcMethod.HELLO,
              HelloRequest.getDefaultInstance(),
              HelloReply.class,
              Duration.ofMinutes(1))
          .join();
    }
  }

  @Test
  @Tag("extended")
  void a_server_without_the_key_hears_a_client_with_a_token_only_on_request() throws IOException {
    AtomicInteger heard = new AtomicInteger();
    RpcHandler eager =
        (method, request, deadline) -> {
          heard.incrementAndGet();
          return CompletableFuture.completedFuture(HelloReply.getDefaultInstance());
        };
    try (RpcServer server =
        RpcServer.start(
            new HostPort("127.0.0.1", 0), 1, ConnectionAcceptor.unauthenticated(eager))) {
      assertThatThrownBy(() -> hello(server, keyring)).hasMessageContaining("does not use TLS");
      assertThat(heard).hasValue(0);

      hello(server, keyring.allowingNoAuth(true));
      hello(server, TokenSource.of(file).allowingNoAuth(true));
      hello(server, TokenSource.none());
      assertThat(heard).hasValue(3);
    }
  }

  @Test
  void a_client_that_has_authenticated_requires_the_key_in_spite_of_the_request()
      throws IOException {
    ClientCredentials credentials = ClientCredentials.of(keyring.allowingNoAuth(true), "");
    credentials.load();
    assertThat(credentials.requiresTls(false)).isFalse();
    assertThat(credentials.requiresTls(true)).as("the server asks for a token").isTrue();

    credentials.onAuthenticated(TOKEN.cluster());

    assertThat(credentials.requiresTls(false)).isTrue();
  }

  @Test
  void a_default_file_that_all_can_read_stops_a_start_but_no_running_client() throws IOException {
    ClientCredentials running = ClientCredentials.of(keyring, "");
    running.load();
    chmod(file, "rw-r--r--");

    assertThatThrownBy(ClientCredentials.of(keyring.allowingNoAuth(true), "")::load)
        .hasMessageContaining("'chmod 600 " + file + "'");
    running.invalidateTokens();
    for (ClientCredentials exempt :
        List.of(
            running,
            ClientCredentials.of(TokenSource.of(file), ""),
            ClientCredentials.of(keyring.allowingExposedFiles().allowingNoAuth(true), ""))) {
      exempt.load();
      assertThat(exempt.hasTokens()).isTrue();
    }
  }

  @Test
  void a_file_is_exposed_only_if_every_user_can_reach_a_token_in_it() throws IOException {
    chmod(file, "rw-r-----");
    chmod(Files.writeString(keyring.fileFor("empty"), "# none yet"), "rw-r--r--");
    assertThat(keyring.exposedFiles()).isEmpty();

    chmod(file, "rw-r--r--");
    assertThat(keyring.exposedFiles()).containsExactly(file);

    chmod(directory.resolve("curvefs"), "rwxr-x---");
    assertThat(keyring.exposedFiles()).isEmpty();

    Files.createSymbolicLink(file, Files.move(file, directory.resolve("outside")));
    assertThat(keyring.exposedFiles()).containsExactly(file);
  }
}
