package io.curvefs.objectstore.s3.credentials;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import software.amazon.awssdk.auth.credentials.ProcessCredentialsProvider;
import software.amazon.awssdk.profiles.ProfileFile;

@Tag("extended")
class CredentialProcessTimeoutTest {
  private static final String OUTPUT =
      "{\"Version\":1,\"AccessKeyId\":\"key\",\"SecretAccessKey\":\"s\"}";

  @TempDir Path home;

  @Test
  @Tag("long")
  void requests_share_one_hung_process_and_recover_from_it() throws Exception {
    Path log = home.resolve("log");
    Process child =
        new ProcessBuilder(
                "setsid",
                System.getProperty("java.home") + "/bin/java",
                "-cp",
                System.getProperty("java.class.path"),
                getClass().getName(),
                home.toString())
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    assertThat(child.waitFor()).as(Files.readString(log)).isZero();
  }

  /** Runs without a terminal, as a server does. */
  public static void main(String[] arguments) throws Exception {
    Path home = Path.of(arguments[0]);
    Path config =
        Files.writeString(
            home.resolve("config"),
            "[profile hung]\ncredential_process = cd "
                + home
                + "; echo >> runs; cat output || sleep 100");

    System.setProperty("aws.configFile", config.toString());
    AtomicReference<Instant> now = new AtomicReference<>(Instant.EPOCH);
    ExecutorService threads = Executors.newCachedThreadPool();
    try (AwsCredentialCache cache = new AwsCredentialCache("hung", now::get)) {
      Callable<Throwable> request = () -> catchThrowable(cache::get);
      List<Future<Throwable>> failures = threads.invokeAll(Collections.nCopies(4, request));

      assertThat(failures)
          .allSatisfy(
              failure -> {
                assertThat(failure.get()).hasMessageContaining("credential_process was killed");
                assertThat(((AwsCredentialsException) failure.get()).isOutage()).isTrue();
              });
      assertThat(Files.readAllLines(home.resolve("runs"))).hasSize(1);

      Files.writeString(home.resolve("output"), OUTPUT);
      now.set(Instant.EPOCH.plusSeconds(1));
      assertThat(cache.get().accessKeyId()).isEqualTo("key");
    } finally {
      threads.shutdownNow();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"sleep 600", "trap '' TERM; sleep 600 | cat", "sleep 600 &"})
  void a_process_whose_output_does_not_end_is_killed(String command) {
    assertThatThrownBy(() -> accessKey(command, 1)).matches(CredentialProcessTimeout::isCauseOf);
  }

  @Test
  void a_command_keeps_its_quotes_continuation_lines_and_exit_status() {
    assertThat(
            accessKey(
                "k=key; printf \\\n  '" + OUTPUT.replace("key", "%s") + "' \"$k\" # comment", 600))
        .isEqualTo("key");
    assertThatThrownBy(() -> accessKey("exit 3", 600)).rootCause().hasMessageContaining("(3)");
  }

  /** Runs the command as the SDK does, but without the terminal that the tests may have. */
  private String accessKey(String command, int seconds) {
    ProfileFile.Type type = ProfileFile.Type.CONFIGURATION;
    String text =
        AwsFileSyntax.normalize(
            "[default]\ncredential_process = " + command + "\nregion = r", home, type);
    String limited =
        ProfileFile.builder()
            .type(type)
            .content(CredentialProcessTimeout.addTo(text, seconds))
            .build()
            .profile("default")
            .flatMap(profile -> profile.property("credential_process"))
            .orElseThrow();
    try (ProcessCredentialsProvider provider =
        ProcessCredentialsProvider.builder()
            .command(List.of("setsid", "sh", "-c", limited))
            .build()) {
      return provider.resolveCredentials().accessKeyId();
    }
  }
}
