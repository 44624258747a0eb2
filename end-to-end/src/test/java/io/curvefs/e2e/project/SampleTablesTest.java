package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Manual;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Compares the tables in the guides' sample outputs with the column headings in the commands'
 * source. It does not run the commands, because their rows depend on timing. Some columns are
 * optional, so a sample may omit columns.
 */
class SampleTablesTest {
  private static final String HEADING = "[A-Z][A-Z/ ]*";
  private static final Pattern SAMPLE =
      Pattern.compile("(?m)^ *" + HEADING + " {2}" + HEADING + "$");
  private static final Pattern LITERAL = Pattern.compile("\"(" + HEADING + ")\"");
  private static final Pattern SPACES = Pattern.compile(" +");

  /** The words in the upper-case string literals of each source file. */
  private static final List<List<String>> HEADINGS = new ArrayList<>();

  @BeforeAll
  static void readSources() throws IOException {
    for (String module : List.of("command", "command/admin", "command/tools")) {
      try (Stream<Path> files = Files.walk(Checkout.HOME.resolve(module + "/src/main/java"))) {
        for (Path file : files.filter(Files::isRegularFile).toList()) {
          HEADINGS.add(
              LITERAL
                  .matcher(Files.readString(file))
                  .results()
                  .flatMap(literal -> SPACES.splitAsStream(literal.group(1)))
                  .toList());
        }
      }
    }
  }

  @Test
  void every_sample_table_has_the_columns_of_a_command() {
    List<String> samples =
        Stream.of("docs/using", "docs/operating")
            .flatMap(directory -> Manual.pages(directory).stream())
            .flatMap(page -> SAMPLE.matcher(Manual.read(page)).results())
            .map(sample -> sample.group().strip())
            .toList();
    assertThat(samples).hasSizeGreaterThan(20);
    assertThat(samples.stream().filter(sample -> !isPrinted(sample)))
        .as("outdated sample outputs: run their commands again")
        .isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "NAME  STATE  MOUNTS, true",
    "NAME  STATUS  MOUNTS, false",
    "NAME  MOUNTS  QUARANTINE, false"
  })
  void a_renamed_or_removed_column_is_found(String sample, boolean printed) {
    assertThat(isPrinted(sample)).isEqualTo(printed);
  }

  private static boolean isPrinted(String sample) {
    List<String> words = SPACES.splitAsStream(sample).toList();
    return HEADINGS.stream().anyMatch(file -> file.containsAll(words));
  }
}
