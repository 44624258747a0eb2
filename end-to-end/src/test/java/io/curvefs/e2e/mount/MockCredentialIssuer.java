package io.curvefs.e2e.mount;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

/**
 * All sources of temporary AWS credentials for one process, on loopback. Only the configured one
 * fails, so a process that moved down the chain would get another identity. Thread-safe.
 */
final class MockCredentialIssuer implements AutoCloseable {
  private static final int LIFETIME_SECONDS = 10;
  private static final String ROLE = "arn:aws:iam::111111111111:role/r";

  enum Source {
    IRSA,
    POD_IDENTITY,
    INSTANCE_ROLE,
    PROCESS,
    ASSUMED_ROLE
  }

  enum Health {
    WORKS,
    FAILS,
    HANGS
  }

  private final String client;
  private final Source source;
  private final HttpServer server;
  private volatile Health health = Health.WORKS;
  private volatile Instant lastExpiry = Instant.MIN;

  MockCredentialIssuer(String client, Source source) throws IOException {
    this.client = client;
    this.source = source;
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext("/", this::handle);
    server.start();
  }

  /** Returns a command prefix that selects the source and names every endpoint. */
  List<String> launcher(Path home) throws IOException {
    String url = "http://127.0.0.1:" + server.getAddress().getPort();
    List<String> launcher =
        new ArrayList<>(
            List.of(
                "env",
                "AWS_ENDPOINT_URL_STS=" + url,
                "AWS_EC2_METADATA_SERVICE_ENDPOINT=" + url,
                "AWS_METADATA_SERVICE_TIMEOUT=60"));
    Path file = home.resolve(client + ".aws");
    launcher.addAll(
        switch (source) {
          case IRSA ->
              List.of(
                  "AWS_ROLE_ARN=" + ROLE,
                  "AWS_WEB_IDENTITY_TOKEN_FILE=" + Files.writeString(file, "token"));
          case POD_IDENTITY ->
              List.of(
                  "AWS_CONTAINER_CREDENTIALS_FULL_URI=" + url + "/agent",
                  "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=" + Files.writeString(file, "token"));
          case INSTANCE_ROLE -> List.of();
          case PROCESS -> profile(file, "credential_process=curl -qsf " + url + "/process");
          case ASSUMED_ROLE ->
              profile(
                  file,
                  "role_arn="
                      + ROLE
                      + "\nsource_profile=keys\n[profile keys]\naws_access_key_id=a\naws_secret_access_key=s");
        });
    launcher.add("AWS_EC2_METADATA_DISABLED=false");
    return launcher;
  }

  private static List<String> profile(Path file, String settings) throws IOException {
    return List.of("AWS_CONFIG_FILE=" + Files.writeString(file, "[default]\n" + settings));
  }

  /** A request that hangs is never answered, even after a recovery. */
  synchronized void setHealth(Health newHealth) {
    health = newHealth;
  }

  boolean haveAllExpired() {
    return Instant.now().isAfter(lastExpiry);
  }

  /** The store's check. A session token is its own expiry time. */
  static void rejectIfExpired(LoggedS3Request request) {
    String token = request.headers().get("x-amz-security-token");
    if (token != null && Instant.now().isAfter(Instant.parse(token))) {
      throw new S3ErrorResponse(400, "ExpiredToken");
    }
  }

  private synchronized void handle(HttpExchange exchange) throws IOException {
    String form = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
    String path = exchange.getRequestURI().getPath();
    Source asked =
        switch (path) {
          case "/" -> form.contains("WebIdentity") ? Source.IRSA : Source.ASSUMED_ROLE;
          case "/agent" -> Source.POD_IDENTITY;
          case "/process" -> Source.PROCESS;
          default -> Source.INSTANCE_ROLE;
        };
    if (asked != source || health == Health.WORKS) {
      respond(
          exchange,
          200,
          asked == Source.INSTANCE_ROLE && !path.endsWith("/node") ? "node" : issue(asked));
    } else if (health == Health.FAILS) {
      respond(exchange, 500, "unavailable");
    }
  }

  private String issue(Source asked) {
    lastExpiry = Instant.now().plusSeconds(LIFETIME_SECONDS);
    String template =
        switch (asked) {
          case IRSA, ASSUMED_ROLE ->
              """
          <%3$sResponse><%3$sResult><Credentials><AccessKeyId>%1$s</AccessKeyId>
          <SecretAccessKey>s</SecretAccessKey><SessionToken>%2$s</SessionToken>
          <Expiration>%2$s</Expiration></Credentials></%3$sResult></%3$sResponse>
          """;
          case POD_IDENTITY, INSTANCE_ROLE, PROCESS ->
              """
          {"Version": 1, "AccessKeyId": "%1$s", "SecretAccessKey": "s", "Token": "%2$s",
           "SessionToken": "%2$s", "Expiration": "%2$s"}
          """;
        };
    return template.formatted(
        client + "-" + asked,
        lastExpiry,
        asked == Source.IRSA ? "AssumeRoleWithWebIdentity" : "AssumeRole");
  }

  private static void respond(HttpExchange exchange, int status, String body) throws IOException {
    try (exchange) {
      exchange.sendResponseHeaders(status, body.length());
      exchange.getResponseBody().write(body.getBytes(UTF_8));
    }
  }

  @Override
  public void close() {
    server.stop(0);
  }
}
