package io.curvefs.e2e.deploy;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;

/** Serves and merge-patches JSON resources on loopback, for a pod of the namespace "test". */
final class FakeKubernetesApi implements AutoCloseable {
  private static final String PREFIX = "/api/v1/";
  private final Map<String, String> resources = new ConcurrentHashMap<>();
  private final Path account;
  private final HttpsServer server;

  /** Starts the server, and writes the files of a service account into the directory. */
  FakeKubernetesApi(Path account) throws IOException, GeneralSecurityException {
    this.account = account;
    Shell.bash(
        account,
        """
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=api \\
          -addext subjectAltName=IP:127.0.0.1 -keyout api.key -out ca.crt
        openssl pkcs12 -export -in ca.crt -inkey api.key -passout pass:secret -out api.p12
        printf test | tee token > namespace
        """);
    char[] password = "secret".toCharArray();
    KeyManagerFactory keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    keys.init(KeyStore.getInstance(account.resolve("api.p12").toFile(), password), password);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), null, null);
    server = HttpsServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.setHttpsConfigurator(new HttpsConfigurator(context));
    server.createContext(PREFIX, this::handle);
    server.start();
  }

  List<String> podEnvironment() {
    return List.of(
        "SERVICE_ACCOUNT_DIR=" + account,
        "KUBERNETES_SERVICE_HOST=127.0.0.1",
        "KUBERNETES_SERVICE_PORT=" + server.getAddress().getPort());
  }

  void put(String path, String json) {
    resources.put(path, json);
  }

  String get(String path) {
    return Objects.requireNonNull(resources.get(path), path);
  }

  private void handle(HttpExchange exchange) throws IOException {
    try (exchange) {
      String path = exchange.getRequestURI().getPath().substring(PREFIX.length());
      if (!resources.containsKey(path)
          || !"Bearer test".equals(exchange.getRequestHeaders().getFirst("Authorization"))) {
        exchange.sendResponseHeaders(403, -1);
        return;
      }
      if (exchange.getRequestMethod().equals("PATCH")) {
        String patch = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
        put(path, Shell.run("jq", "-n", get(path) + " * " + patch).ok().out());
      }
      byte[] body = get(path).getBytes(UTF_8);
      exchange.sendResponseHeaders(200, body.length);
      exchange.getResponseBody().write(body);
    }
  }

  @Override
  public void close() {
    server.stop(0);
  }
}
