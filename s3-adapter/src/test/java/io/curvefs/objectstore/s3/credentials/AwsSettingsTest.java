package io.curvefs.objectstore.s3.credentials;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.AddressingStyleDetector;
import io.curvefs.objectstore.s3.RegionDetector;
import io.curvefs.objectstore.s3.S3SettingsFiles;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.profiles.ProfileFile;

/** Settings, credentials and regions, against mocks on loopback. */
@Timeout(180)
class AwsSettingsTest {
  @TempDir Path home;
  private Path config;
  private HttpServer server;
  private String url;

  @BeforeEach
  void start() throws IOException {
    config = home.resolve("config");
    System.setProperty("aws.configFile", config.toString());
    System.setProperty("sun.net.httpserver.nodelay", "true"); // read once, also for later tests
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.start();
    url = "http://127.0.0.1:" + server.getAddress().getPort();
  }

  @AfterEach
  void stop() {
    System.clearProperty("aws.configFile");
    server.stop(0);
  }

  private static void respond(HttpExchange exchange, int status, String body) throws IOException {
    try (exchange) {
      exchange.sendResponseHeaders(status, body.length());
      exchange.getResponseBody().write(body.getBytes(UTF_8));
    }
  }

  @Test
  void settings_have_the_precedence_of_the_aws_command() throws IOException {
    Files.writeString(
        config,
        """
        [profile lab]
        region = in-profile
        endpoint_url = http://general
        services = local
        credential_process = unused
        [services local]
        s3 =
          endpoint_url = http://service
        [profile plain]
        region = eu-west-1
        """);
    assertThat(lab(Map.of("AWS_ENDPOINT_URL", "")).endpoint()).isEqualTo("http://service");
    assertThat(lab(Map.of("AWS_ENDPOINT_URL", "a")).endpoint()).isEqualTo("a");
    assertThat(lab(Map.of("AWS_ENDPOINT_URL", "a", "AWS_ENDPOINT_URL_S3", "b")).endpoint())
        .isEqualTo("b");
    assertThat(lab(Map.of("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true")).endpoint()).isEmpty();
    assertThat(lab(Map.of()).region()).hasValue("in-profile");
    assertThat(lab(Map.of("AWS_DEFAULT_REGION", "a")).region()).hasValue("a");
    assertThat(lab(Map.of("AWS_DEFAULT_REGION", "a", "AWS_REGION", "b")).region()).hasValue("b");

    Map<String, String> both = Map.of("AWS_PROFILE", "lab", "AWS_ACCESS_KEY_ID", "key");
    assertThat(lab(both).credentials()).isEqualTo(new S3Credentials.Profile("lab"));
    assertThat(new AwsSettings(null, both).credentials()).isEqualTo(S3Credentials.defaultChain());
    assertThat(new AwsSettings(null, Map.of("AWS_PROFILE", "plain")).credentials())
        .isEqualTo(S3Credentials.defaultChain());
  }

  private static AwsSettings lab(Map<String, String> environment) {
    return new AwsSettings("lab", environment);
  }

  @Test
  void a_profile_is_found_once_its_file_is_created_or_repaired() throws IOException {
    try (CurrentCredentialsProvider provider =
        new CurrentCredentialsProvider(() -> new S3Credentials.Profile("lab"))) {
      assertThatThrownBy(provider::resolveCredentials).hasMessageContaining("no AWS profile 'lab'");
      Files.writeString(config, "[profile lab]\nnonsense\n");
      assertThatThrownBy(provider::resolveCredentials)
          .hasMessageContainingAll(config.toString(), "line 2");
      Files.writeString(config, "[profile lab]\n");
      assertThatThrownBy(provider::resolveCredentials)
          .hasMessageContaining("aws configure --profile lab");
      Files.writeString(config, "[profile lab]\naws_access_key_id=key\naws_secret_access_key=s\n");
      assertThat(provider.resolveCredentials().accessKeyId()).isEqualTo("key");
    }
  }

  @Test
  void the_region_in_a_redirect_is_followed() throws IOException {
    server.createContext(
        "/",
        exchange -> {
          exchange.getResponseHeaders().set("x-amz-bucket-region", "us-west-2");
          if (exchange.getRequestHeaders().getFirst("Authorization").contains("/us-west-2/")) {
            respond(
                exchange,
                200,
                "<ListBucketResult><Name>west</Name><IsTruncated>false</IsTruncated></ListBucketResult>");
          } else {
            respond(exchange, 301, "<Error><Code>PermanentRedirect</Code></Error>");
          }
        });
    S3Location guess = new S3Location("west", url, "us-east-1", S3Credentials.of("key", "secret"));
    assertThat(
            RegionDetector.detect(guess, "eu-west-1", at -> AddressingStyleDetector.detect(at, ""))
                .region())
        .isEqualTo("us-west-2");
  }

  @Test
  @Tag("extended")
  void an_sso_profile_fails_until_its_login_and_never_uses_the_hosts_role() throws Exception {
    server.createContext(
        "/role",
        exchange ->
            respond(exchange, 200, "{\"AccessKeyId\":\"host-role\",\"SecretAccessKey\":\"s\"}"));
    server.createContext(
        "/federation/credentials",
        exchange ->
            respond(
                exchange,
                200,
                """
                {"roleCredentials": {"accessKeyId": "key-for-%s", "secretAccessKey": "s",
                 "sessionToken": "t", "expiration": 4070908800000}}
                """
                    .formatted(exchange.getRequestHeaders().getFirst("x-amz-sso_bearer_token"))));
    Files.writeString(
        config,
        """
        [profile lab]
        sso_session = work
        sso_account_id = 111111111111
        sso_role_name = trainer
        [sso-session work]
        sso_region = us-east-1
        sso_start_url = %s
        """
            .formatted(url));
    String hash =
        HexFormat.of().formatHex(MessageDigest.getInstance("SHA-1").digest("work".getBytes(UTF_8)));
    Path token = Files.createDirectories(home.resolve(".aws/sso/cache")).resolve(hash + ".json");
    ProcessBuilder child =
        new ProcessBuilder(
            System.getProperty("java.home") + "/bin/java",
            "-XX:TieredStopAtLevel=1",
            "-cp",
            System.getProperty("java.class.path"),
            SsoLogin.class.getName(),
            token.toString());
    child.environment().clear();
    child
        .environment()
        .putAll(
            Map.of(
                "HOME",
                home.toString(),
                "AWS_CONFIG_FILE",
                config.toString(),
                "AWS_PROFILE",
                "lab",
                "AWS_ENDPOINT_URL",
                url,
                "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                url + "/role",
                "AWS_EC2_METADATA_DISABLED",
                "true"));
    String output =
        new String(child.redirectErrorStream(true).start().getInputStream().readAllBytes(), UTF_8);
    assertThat(output)
        .containsSubsequence("aws sso login --profile lab", "key-for-cached")
        .doesNotContain("host-role");
  }

  /** Runs in its own process, because the SDK finds cached tokens through {@code $HOME}. */
  static final class SsoLogin {
    private SsoLogin() {}

    public static void main(String[] arguments) throws IOException {
      try (CurrentCredentialsProvider provider =
          new CurrentCredentialsProvider(S3Credentials::defaultChain)) {
        try {
          System.out.println(provider.resolveCredentials().accessKeyId());
        } catch (SdkClientException e) {
          System.out.println(e.getMessage());
        }
        Files.writeString(
            Path.of(arguments[0]),
            "{\"accessToken\": \"cached\", \"expiresAt\": \"2099-01-01T00:00:00Z\"}");
        System.out.println(provider.resolveCredentials().accessKeyId());
      }
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "[profile my-lab]\n  aws_access_key_id = key\n  aws_secret_access_key = s\n  region = r",
        "[profile other]\n\tregion = x\n[profile my-lab]\n%s",
        "[profile my-lab]\n  # note\ns3 =\n  ; note\n  addressing_style = path\n%s",
        "[profile my-lab]\naws_access_key_id: key\naws_secret_access_key:s\nregion : r # note",
        "[profile my-lab]\r\nAWS_ACCESS_KEY_ID=key\r\nAWS_Secret_Access_Key=s\r\nREGION=r\r\n",
        "\ufeff[plugins]\nx\n  [profile 'my-lab'] ; [note]\n%s",
        "[profile \"my lab\"]\n%s"
      })
  void files_are_read_as_by_the_aws_command(String text) throws IOException {
    Files.writeString(
        config, text.replace("%s", "aws_access_key_id=key\naws_secret_access_key=s\nregion=r"));
    AwsSettings settings = new AwsSettings(text.contains("my lab") ? "my lab" : "my-lab", Map.of());
    settings.requireValid();
    assertThat(settings.region()).hasValue("r");
    assertThat(settings.longTermKeys()).isEqualTo(S3Credentials.of("key", "s"));
    assertThat(S3SettingsFiles.byProperty()).containsEntry("aws.configFile", config);
  }

  @Test
  void a_role_is_assumed_at_the_endpoint_of_an_indented_file() throws IOException {
    server.createContext(
        "/",
        exchange ->
            respond(
                exchange,
                200,
                """
                <AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>assumed</AccessKeyId>
                <SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>
                <Expiration>2099-01-01T00:00:00Z</Expiration></Credentials>
                <AssumedRoleUser><Arn>arn:aws:sts::111111111111:assumed-role/r/s</Arn></AssumedRoleUser>
                </AssumeRoleResult></AssumeRoleResponse>
                """));
    Files.writeString(
        config,
        """
        [default]
          endpoint_url: %s
        [profile "my keys"]
          aws_access_key_id = key
          aws_secret_access_key = s
        [profile lab]
          region = us-east-1
          role_arn = arn:aws:iam::111111111111:role/r
          source_profile = my keys
        """
            .formatted(url));
    lab(Map.of()).requireValid();
    // Checked first, so that the request below cannot go to AWS.
    assertThat(
            ProfileFile.defaultProfileFile()
                .profile("default")
                .orElseThrow()
                .property("endpoint_url"))
        .hasValue(url);
    try (CurrentCredentialsProvider provider =
        new CurrentCredentialsProvider(() -> new S3Credentials.Profile("lab"))) {
      assertThat(provider.resolveCredentials().accessKeyId()).isEqualTo("assumed");
    }
  }

  @Test
  void a_syntax_error_names_the_file_and_line_but_no_secret() throws IOException {
    Files.writeString(config, "[profile lab]\n\naws_secret_access_key hidden\n");
    assertThatThrownBy(lab(Map.of())::requireValid)
        .hasMessageStartingWith("cannot read " + config + ", line 3: ")
        .hasMessageNotContaining("hidden");
  }
}
