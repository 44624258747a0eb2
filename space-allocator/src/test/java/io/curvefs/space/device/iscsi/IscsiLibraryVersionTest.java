package io.curvefs.space.device.iscsi;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class IscsiLibraryVersionTest {
  @TempDir Path directory;

  @Test
  @Tag("packages")
  void the_library_is_found_under_the_name_that_rhel_gives_it() throws IOException {
    LibIscsi installed = IscsiConnector.load("unit", "libiscsi.so");
    String mapping =
        Files.readAllLines(Path.of("/proc/self/maps")).stream()
            .filter(line -> line.contains("/libiscsi.so"))
            .findFirst()
            .orElseThrow();
    Files.createSymbolicLink(
        directory.resolve("libiscsi.so.9"), Path.of(mapping.substring(mapping.indexOf('/'))));

    long context =
        IscsiConnector.load("unit", directory + "/libiscsi.so").iscsi_create_context("a");

    assertThat(context).isNotZero();
    assertThat(installed.iscsi_destroy_context(context)).isZero();
  }

  @Test
  void without_the_library_the_error_names_the_packages() {
    assertThatThrownBy(() -> IscsiConnector.load("unit", directory + "/libiscsi.so"))
        .hasMessageContainingAll("apt-get install libiscsi7", "dnf install libiscsi");
  }
}
