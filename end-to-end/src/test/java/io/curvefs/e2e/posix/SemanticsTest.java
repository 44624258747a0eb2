package io.curvefs.e2e.posix;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** What docs/semantics.md promises, as its examples show it. */
@Tag("volumes")
@Tag("extended")
class SemanticsTest {
  private static final String INDENT = "    ";
  private static final Pattern COMMAND = Pattern.compile("(here|there)\\$ (.*)");

  @Test
  void two_mounts_do_what_the_examples_of_the_page_show() throws IOException {
    String fileSystem = SharedCluster.newFileSystem();
    Mount here = SharedCluster.get().unmounted(fileSystem);
    Mount there = SharedCluster.get().unmounted(fileSystem);
    Mount.mountAll(here, there);
    List<String> examples =
        Files.readString(Checkout.HOME.resolve("docs/semantics.md"))
            .lines()
            .filter(line -> line.startsWith(INDENT))
            .map(line -> line.substring(INDENT.length()))
            .toList();

    List<String> seen = new ArrayList<>();
    for (String line : examples) {
      Matcher command = COMMAND.matcher(line);
      if (command.matches()) {
        seen.add(line);
        Mount mount = command.group(1).equals("here") ? here : there;
        Shell.bash(mount.root(), command.group(2)).lines().forEach(seen::add);
      }
    }

    assertThat(seen).isNotEmpty().isEqualTo(examples);
    Mount.unmountAll(here, there);
  }
}
