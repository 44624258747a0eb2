package io.curvefs.objectstore.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.credentials.CurrentCredentialsProvider;
import io.curvefs.objectstore.s3.http.CaBundle;
import io.curvefs.objectstore.testing.S3ClientChoice;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Each source of temporary credentials, against mocks in a network that has only loopback. */
@Tag("root")
@Tag("extended")
class CredentialSourcesTest {
  @Test
  void each_source_is_kept_through_expiry_and_an_outage(@TempDir Path home) throws Exception {
    Path log = home.resolve("log");
    ProcessBuilder builder =
        new ProcessBuilder(
            "unshare",
            "--net",
            "sh",
            "-c",
            "ip link set lo up && exec \"$@\"",
            "offline",
            System.getProperty("java.home") + "/bin/java",
            "-XX:TieredStopAtLevel=1",
            "-Dsun.net.httpserver.nodelay=true",
            "-cp",
            System.getProperty("java.class.path"),
            Scenario.class.getName(),
            home.toString());
    builder.environment().keySet().retainAll(List.of("PATH"));
    Process child = builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
    try {
      assertThat(child.waitFor(5, TimeUnit.MINUTES)).isTrue();
      assertThat(child.exitValue()).as(Files.readString(log)).isZero();
    } finally {
      child.destroyForcibly();
    }
  }

  /** In the reverse order of the chain. Each is tested while the former ones still work. */
  private enum Source {
    INSTANCE,
    POD_IDENTITY,
    PROCESS,
    ASSUMED_ROLE,
    IRSA
  }

  /** The steps for one source, and the mock of all sources and the store. */
  static final class Scenario {
    private static final String ROLE = "arn:aws:iam::111111111111:role/r";

    private final Source source;
    private final Path home;
    private final String url;
    private final AtomicInteger fetches = new AtomicInteger();
    private final AtomicInteger singleDeletes = new AtomicInteger();
    private final AtomicInteger generation = new AtomicInteger();
    private volatile Instant now = Instant.now();
    private volatile boolean isDown;

    private Scenario(Source source, Path home, String url) {
      this.source = source;
      this.home = home;
      this.url = url;
    }

    public static void main(String[] arguments) throws IOException {
      assertThat(NetworkInterface.networkInterfaces().map(NetworkInterface::getName))
          .containsExactly("lo");
      HttpServer server =
          HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
      String url = "http://127.0.0.1:" + server.getAddress().getPort();
      Map.of(
              "aws.ec2MetadataServiceEndpoint",
              url,
              "aws.ec2MetadataServiceTimeout",
              "60",
              "aws.endpointUrlSts",
              url,
              "aws.region",
              "us-east-1",
              "aws.maxAttempts",
              "1",
              "aws.sharedCredentialsFile",
              "/dev/null")
          .forEach(System::setProperty);
      SoftAssertions softly = new SoftAssertions();
      server.start();
      try {
        for (Source source : Source.values()) {
          Scenario scenario =
              new Scenario(
                  source, Files.createDirectory(Path.of(arguments[0], source.name())), url);
          server.createContext("/", scenario::handle);
          softly.assertThatCode(scenario::run).as(source.name()).doesNotThrowAnyException();
          server.removeContext("/");
        }
      } finally {
        server.stop(0);
      }
      softly.assertAll();
    }

    private void run() throws IOException {
      configure();
      stopSource();
      boolean failsAtOnce = source == Source.INSTANCE || source == Source.PROCESS;
      assertNewStoresFail(failsAtOnce ? Kind.ACCESS_DENIED : Kind.UNREACHABLE);
      renewsWhatTheStoreRejects();
      stopSource();
      assertNewStoresFail(Kind.UNREACHABLE);
      refreshesWhenIdleAndRecovers();
      Files.writeString(home.resolve("config"), "");
      stopSource();
      assertNewStoresFail(Kind.UNREACHABLE);
    }

    private void configure() throws IOException {
      String keys = "aws_access_key_id=static\naws_secret_access_key=s\n";
      String profile =
          switch (source) {
            case INSTANCE -> "role_arn=incomplete";
            case POD_IDENTITY -> "aws_access_key_id=incomplete";
            case PROCESS -> "credential_process=cat " + home.resolve("output");
            case ASSUMED_ROLE ->
                "role_arn=" + ROLE + "\nsource_profile=keys\n[profile keys]\n" + keys;
            case IRSA -> keys;
          };
      Path config = Files.writeString(home.resolve("config"), "[default]\n" + profile);
      System.setProperty("aws.configFile", config.toString());
      // Without a role, this does not select the web identity.
      System.setProperty(
          "aws.webIdentityTokenFile", Files.writeString(home.resolve("token"), "token").toString());
      if (source == Source.POD_IDENTITY) {
        System.setProperty("aws.containerCredentialsFullUri", url + "/agent");
      } else if (source == Source.IRSA) {
        System.setProperty("aws.roleArn", ROLE);
      }
    }

    private void renewsWhatTheStoreRejects() throws IOException {
      rotate();
      try (S3ObjectStore store =
          S3ObjectStore.open(location(S3ClientChoice.BUILTIN), S3ConnectionLimits.DEFAULTS)) {
        assertThat(store.list("", null, 1).objects()).isEmpty();
        rotate();
        store.delete(List.of("a", "b"));
        assertThat(singleDeletes).hasValue(0);
      }
    }

    private void refreshesWhenIdleAndRecovers() throws IOException {
      try (CurrentCredentialsProvider provider =
          new CurrentCredentialsProvider(S3Credentials::defaultChain, () -> now)) {
        rotate();
        String first = key(source);
        assertThat(provider.resolveCredentials().accessKeyId()).isEqualTo(first);
        rotate();
        idle(provider, 29);
        assertThat(provider.resolveCredentials().accessKeyId()).isEqualTo(first);

        rotate();
        idle(provider, 2);
        stopSource();
        idle(provider, 45);
        assertThat(provider.resolveCredentials().accessKeyId()).isEqualTo(key(source));

        idle(provider, 20);
        fetches.set(0);
        assertThatThrownBy(provider::resolveCredentials).hasMessageContaining("credentials");
        assertThat(fetches).as("requests share a recent failure").hasValue(0);

        now = now.plusSeconds(1);
        rotate();
        assertThat(provider.resolveCredentials().accessKeyId()).isEqualTo(key(source));
      }
    }

    private void idle(CurrentCredentialsProvider provider, int minutes) {
      now = now.plus(Duration.ofMinutes(minutes));
      provider.refreshOn(Runnable::run);
    }

    private void assertNewStoresFail(Kind kind) {
      for (S3ClientChoice client : S3ClientChoice.values()) {
        // Unlike a store, this makes one attempt however slow the host is.
        S3ClientProvider clients =
            new S3ClientProvider(
                () -> location(client),
                CaBundle.OF_PROCESS,
                S3ConnectionLimits.DEFAULTS,
                new ObjectStoreMetrics());
        try {
          Throwable thrown =
              catchThrowable(
                  () -> clients.current().objects().list(new TreeMap<>(), Duration.ofMinutes(1)));
          ObjectStoreException failure =
              new S3FailureClassifier(clients, S3ConnectionLimits.DEFAULTS)
                  .classify("listing", thrown);
          assertThat(S3FailureClassifier.isErrorResponse(failure))
              .as("used another identity")
              .isFalse();
          assertThat(failure.kind()).as(failure.getMessage()).isEqualTo(kind);
        } finally {
          clients.close();
        }
      }
    }

    private S3Location location(S3ClientChoice client) {
      return client.at(new S3Location("bucket", url, "us-east-1", S3Credentials.defaultChain()));
    }

    /** Makes the source supply new credentials, and the store reject all others. */
    private void rotate() throws IOException {
      generation.incrementAndGet();
      isDown = false;
      Files.writeString(home.resolve("output"), json(Source.PROCESS));
    }

    private void stopSource() throws IOException {
      isDown = true;
      Files.deleteIfExists(home.resolve("output"));
    }

    private String key(Source issuer) {
      return issuer + "-" + generation.get();
    }

    private String json(Source issuer) {
      return """
          {"Version": 1, "AccessKeyId": "%s", "SecretAccessKey": "s", "Token": "t",
           "SessionToken": "t", "Expiration": "%s"}
          """
          .formatted(key(issuer), now.plus(Duration.ofHours(1)));
    }

    private String xml(Source issuer, String action) {
      return """
          <%1$sResponse><%1$sResult><Credentials><AccessKeyId>%2$s</AccessKeyId>
          <SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>
          <Expiration>%3$s</Expiration></Credentials></%1$sResult></%1$sResponse>
          """
          .formatted(action, key(issuer), now.plus(Duration.ofHours(1)));
    }

    private void handle(HttpExchange exchange) throws IOException {
      String form = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
      String path = exchange.getRequestURI().getPath();
      if (exchange.getRequestMethod().equals("DELETE")) {
        singleDeletes.incrementAndGet();
      }
      if (path.startsWith("/bucket")) {
        boolean isValid =
            exchange.getRequestHeaders().getFirst("Authorization").contains(key(source) + "/");
        respond(
            exchange,
            isValid ? 200 : 400,
            isValid ? "<ListBucketResult/>" : "<Error><Code>ExpiredToken</Code></Error>");
      } else if (path.startsWith("/latest")) {
        issue(exchange, Source.INSTANCE, path.endsWith("/node") ? json(Source.INSTANCE) : "node");
      } else if (path.equals("/agent")) {
        issue(exchange, Source.POD_IDENTITY, json(Source.POD_IDENTITY));
      } else if (form.contains("WebIdentity")) {
        issue(exchange, Source.IRSA, xml(Source.IRSA, "AssumeRoleWithWebIdentity"));
      } else {
        issue(exchange, Source.ASSUMED_ROLE, xml(Source.ASSUMED_ROLE, "AssumeRole"));
      }
    }

    private void issue(HttpExchange exchange, Source issuer, String body) throws IOException {
      fetches.incrementAndGet();
      boolean fails = isDown && issuer == source;
      respond(exchange, fails ? 500 : 200, fails ? "unavailable" : body);
    }

    private static void respond(HttpExchange exchange, int status, String body) throws IOException {
      try (exchange) {
        exchange.sendResponseHeaders(status, body.length());
        exchange.getResponseBody().write(body.getBytes(UTF_8));
      }
    }
  }
}
