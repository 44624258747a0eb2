package io.curvefs.cli.manual;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cli.support.ManPage;
import io.curvefs.client.cli.Curvefs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import picocli.CommandLine.Model.OptionSpec;

class ManPageGeneratorTest {
  @TempDir static Path share;

  @BeforeAll
  static void write() throws IOException {
    new ManPageGenerator(share, "1.2.3", "2026-01-02").write();
  }

  @Test
  void every_command_has_a_page_with_its_options_and_subcommands() throws IOException {
    assertThat(checkedPages(new CommandLine(Curvefs.class))).isGreaterThan(50);
  }

  private static int checkedPages(CommandLine command) throws IOException {
    String page = read("man/man1/" + ManPage.name(command) + ".1");
    assertThat(page).contains("\"curvefs 1.2.3\"", "\\-\\-help").doesNotContain("${", "%n");
    for (OptionSpec option : command.getCommandSpec().options()) {
      assertThat(option.hidden() || page.contains(option.longestName().replace("-", "\\-")))
          .as("%s of %s", option.longestName(), ManPage.name(command))
          .isTrue();
    }
    int pages = 1;
    for (CommandLine below : ManPage.subcommands(command)) {
      assertThat(page).contains(ManPage.name(below).replace("-", "\\-") + "\\fR(1)");
      pages += checkedPages(below);
    }
    return pages;
  }

  @Test
  void the_page_of_the_mount_helper_has_the_mount_options() throws IOException {
    assertThat(read("man/man8/mount.curvefs.8"))
        .startsWith(".TH MOUNT.CURVEFS 8 2026-01-02")
        .contains("\\fBmount.curvefs\\fR [", "cache_free=N%|SIZE", "\\(ti/.cache/curvefs");
  }

  @Test
  void no_text_is_taken_for_a_macro() {
    assertThat(ManPage.escaped(".so a\\040b")).isEqualTo("\\&.so a\\e040b");
    assertThat(ManPage.escaped("'x' \u2026")).isEqualTo("\\(aqx\\(aq \\[u2026]");
  }

  @Test
  void bash_completes_subcommands_and_options() throws Exception {
    assertThat(completed("curvefs fs cr")).isEqualTo("create");
    assertThat(completed("curvefs fs create --buc")).isEqualTo("--bucket");
  }

  private static String completed(String typed) throws Exception {
    String script =
        ". \"$0\"; COMP_LINE=$1 COMP_WORDS=($1); COMP_CWORD=$((${#COMP_WORDS[@]} - 1));"
            + " compopt() { :; }; _complete_curvefs; echo \"${COMPREPLY[*]}\"";
    Process bash =
        new ProcessBuilder(
                "bash", "-c", script, share + "/bash-completion/completions/curvefs", typed)
            .redirectErrorStream(true)
            .start();
    String said = new String(bash.getInputStream().readAllBytes(), UTF_8);
    assertThat(bash.waitFor()).isZero();
    return said.strip();
  }

  private static String read(String name) throws IOException {
    return Files.readString(share.resolve(name));
  }
}
