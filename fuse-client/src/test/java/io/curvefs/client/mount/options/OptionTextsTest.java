package io.curvefs.client.mount.options;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.fuse.jnr.FuseOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Every place that speaks of mount options says what {@link MountOptionCatalog} says. */
class OptionTextsTest {
  private static final Path CHECKOUT = Path.of("..");

  static Stream<MountOptionDefinition<?>> options() {
    return MountOptionCatalog.SECTIONS.stream().flatMap(section -> section.options().stream());
  }

  @Test
  void the_table_in_the_docs_is_that_of_the_list() throws IOException {
    assertIsIn("docs/reference", "mount-options.md", page());
  }

  @Test
  void mount_curvefs_knows_the_defaults_and_flags_of_the_list() throws IOException {
    assertIsIn("libexec", "mount-options.sh", script());
    Pattern named = Pattern.compile("\\b([a-z_]+)=\\*");
    String wrapper = Files.readString(CHECKOUT.resolve("bin/mount.curvefs"));
    assertThat(named.matcher(wrapper).results().map(found -> found.group(1)))
        .isNotEmpty()
        .allMatch(MountOptionCatalog::isKnown);
  }

  @Test
  void the_help_fits_a_terminal_and_names_every_option_once() {
    List<String> lines = OptionHelp.lines();
    assertThat(lines).allMatch(line -> line.length() <= 108);
    assertThat(options())
        .allSatisfy(
            option ->
                assertThat(lines)
                    .filteredOn(line -> line.startsWith("  " + option.usage() + " "))
                    .hasSize(1));
  }

  @ParameterizedTest
  @MethodSource("options")
  void the_default_is_what_a_mount_has_that_gives_no_options(MountOptionDefinition<?> option) {
    MountOptions without = parse("");
    if (option.defaultText().matches("[0-9]+[GM%]?|read|auto|all|any|/")) {
      MountOptions with = parse(option.name() + "=" + option.defaultText());
      assertThat(with).usingRecursiveComparison().ignoringFields("given").isEqualTo(without);
    } else {
      assertThat(option.defaultText())
          .matches("off|none|root: .+, else .+|writeback in .+|.+ of (the )?memory.*|adaptive.+");
    }
  }

  @Test
  void the_disk_cache_lies_where_the_list_says() {
    Path home = Path.of("/home/me");
    Path ofRoot = parse("").diskCache().directories().get(0);
    Path ofOthers = MountOptions.parse("", false, home).diskCache().directories().get(0);
    assertThat(MountOptionCatalog.CACHE_DIR.defaultText())
        .isEqualTo("root: %s, else ~/%s".formatted(ofRoot, home.relativize(ofOthers)));
  }

  static Stream<MountOptionDefinition<?>> bounded() {
    return options().filter(option -> !option.minimumText().isEmpty());
  }

  @ParameterizedTest
  @MethodSource("bounded")
  void the_least_value_is_taken_and_what_is_below_is_refused_by_name(
      MountOptionDefinition<?> option) {
    Object least = option.minimumValue();
    String below =
        least instanceof Duration ? "0.9" : Long.toString(((Number) least).longValue() - 1);
    fuse(parse(option.name() + "=" + option.minimumText()));
    assertThatThrownBy(() -> fuse(parse(option.name() + "=" + below)))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageContaining(option.name());
  }

  private static MountOptions parse(String options) {
    return MountOptions.parse(options, true, Path.of("/root"));
  }

  /** Checks how many threads there are. */
  private static void fuse(MountOptions options) {
    Duration none = Duration.ZERO;
    new FuseOptions(
        "",
        none,
        none,
        false,
        false,
        List.of(),
        false,
        false,
        true,
        false,
        options.threads(),
        options.priorityBoost(),
        List.of());
  }

  /** Fails with the command that writes the file anew. */
  private static void assertIsIn(String directory, String name, String text) throws IOException {
    Files.writeString(Path.of("target", name), text);
    assertThat(CHECKOUT.resolve(directory).resolve(name))
        .as("write it anew in the checkout: cp fuse-client/target/%s %s/", name, directory)
        .hasContent(text);
  }

  private static String page() {
    StringBuilder page =
        new StringBuilder(
            """
            # Mount options

                bin/mount.curvefs HOST:PORT/FSNAME DIR -o cache_dir=/ssd/curvefs,cache_size=500G,ro

            In /etc/fstab they are the fourth column ([mounting.md](../using/mounting.md)). `bin/curvefs mount --help` prints the same list.
            """);
    Map<String, String> forms = new LinkedHashMap<>();
    for (MountOptionCatalog.OptionSection section : MountOptionCatalog.SECTIONS) {
      page.append("\n## ").append(section.title()).append("\n\n");
      page.append("| Option | Default | Minimum | Description |\n|---|---|---|---|\n");
      for (MountOptionDefinition<?> option : section.options()) {
        page.append(
            "| `%s` | %s | %s | %s |\n"
                .formatted(
                    option.usage().replace("|", "\\|"),
                    option.defaultText(),
                    option.minimumText(),
                    option.help()));
        forms.put(option.form().placeholder(), option.form().description());
      }
    }
    page.append("\n## Values\n\n| Placeholder | Format |\n|---|---|\n");
    forms.values().removeIf(String::isEmpty);
    forms.forEach((sign, is) -> page.append("| `%s` | %s |\n".formatted(sign, is)));
    page.append("\n## Generic mount options\n\n");
    GenericMountOptions.HELP_PARAGRAPHS.forEach(text -> page.append("- %s\n".formatted(text)));
    return page.toString();
  }

  private static String script() {
    StringBuilder script =
        new StringBuilder(
            """
            # Sourced by mount.curvefs: the option defaults and flags that it needs before the mount starts. Generated by OptionTextsTest.

            """);
    MountOptionDefinition<?> wait = MountOptionCatalog.MOUNT_WAIT;
    script.append("%s=%s # %s\n".formatted(wait.name(), wait.defaultText(), wait.help()));
    return script
        .append(
            """

            # What mount(8) knows itself, and the kernel keeps for each mount.
            is_kernel_flag() {
              case $1 in
                ro | %s) ;;
                *) return 1 ;;
              esac
            }

            asks_for_access_times() {
              [[ $1 =~ ^(%s)$ ]]
            }
            """
                .formatted(
                    String.join(
                        " | ",
                        Stream.of(GenericMountOptions.PASSED, GenericMountOptions.HANDLED_BY_MOUNT)
                            .flatMap(List::stream)
                            .toList()),
                    String.join("|", GenericMountOptions.ACCESS_TIMES)))
        .toString();
  }
}
