package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Processes start from the archive of classes that the build has made. */
class ClassArchiveTest {
  @Test
  void most_classes_come_from_the_archive() {
    List<String> loaded =
        Shell.run(
                "env",
                "CURVEFS_JAVA_FLAGS=-Xlog:class+load",
                Checkout.CURVEFS,
                "metaserver",
                "--help")
            .ok()
            .out()
            .lines()
            .filter(line -> line.contains(" source: "))
            .toList();
    assertThat(loaded).hasSizeGreaterThan(1000);
    // Below that, libexec/class-list has to make the list of classes anew.
    assertThat(loaded.stream().filter(line -> line.contains("shared objects file")).count())
        .as("of %d classes", loaded.size())
        .isGreaterThan(loaded.size() * 8 / 10);
  }
}
