package io.curvefs.tools.status;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class StatusServerTest {
  private static final HostPort LOOPBACK = new HostPort("127.0.0.1", 0);

  @ParameterizedTest
  @CsvSource({
    "GET, SECRET, 127.0.0.1:1, 200",
    "GET, SECRET, localhost:8080, 200",
    "GET, SECRET, [::1]:8080, 200",
    "GET, SECRET, rebound.example.com:8080, 403",
    "GET, SECRET, 127.0.0.1.example.com, 403",
    "GET, /, 127.0.0.1, 404",
    "GET, SECRET0, 127.0.0.1, 404",
    "POST, SECRET, 127.0.0.1, 405"
  })
  void only_a_get_with_the_secret_and_a_known_host_gets_the_latest_page(
      String method, String path, String host, int status) throws IOException {
    try (StatusServer server = new StatusServer(LOOPBACK, "the first page")) {
      server.setPage("the latest page");
      URI url = URI.create(server.url());
      try (Socket socket = new Socket(url.getHost(), url.getPort())) {
        String request =
            "%s %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n"
                .formatted(method, path.replace("SECRET", url.getPath()), host);
        socket.getOutputStream().write(request.getBytes(UTF_8));
        String response = new String(socket.getInputStream().readAllBytes(), UTF_8);

        assertThat(response).startsWith("HTTP/1.1 " + status).doesNotContain(url.getPath());
        assertThat(response.contains("the latest page")).isEqualTo(status == 200);
      }
    }
  }

  @Test
  void each_server_has_its_own_secret() throws IOException {
    try (StatusServer one = new StatusServer(LOOPBACK, "");
        StatusServer other = new StatusServer(LOOPBACK, "")) {
      assertThat(URI.create(one.url()).getPath())
          .matches("/[0-9a-f]{32}")
          .isNotEqualTo(URI.create(other.url()).getPath());
    }
  }
}
