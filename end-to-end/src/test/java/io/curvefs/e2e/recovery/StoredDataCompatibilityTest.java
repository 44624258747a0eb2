package io.curvefs.e2e.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What earlier versions have stored opens whole. */
class StoredDataCompatibilityTest {
  private static final Path SAMPLES = Checkout.HOME.resolve("end-to-end/src/test/resources/stored");

  /** A metaserver, a bucket, a volume and a write-back journal, by the commit that wrote them. */
  @ParameterizedTest
  @ValueSource(strings = "615ea76")
  void what_a_commit_has_stored_opens_whole(String commit) {
    Shell.Result result =
        Shell.run(
            SAMPLES.resolve("open-sample"), Checkout.HOME, SAMPLES.resolve(commit + ".tar.gz"));
    assertThat(result.ok().out()).contains("everything is there");
  }
}
