package io.curvefs.cli.manual;

import io.curvefs.cli.support.ManPage;
import io.curvefs.client.cli.Curvefs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import picocli.AutoComplete;
import picocli.CommandLine;

/**
 * Generates man pages and bash completion for {@code bin/package}. Both use the same model as
 * {@code --help}, so new commands and options appear automatically.
 */
public final class ManPageGenerator {
  private final Path share;
  private final String version;
  private final String date;

  /** Creates a generator for the directory that is installed as {@code /usr/share}. */
  ManPageGenerator(Path share, String version, String date) {
    this.share = share;
    this.version = version;
    this.date = date;
  }

  /** Takes the output directory, the version and the version's date as arguments. */
  public static void main(String[] args) throws IOException {
    new ManPageGenerator(Path.of(args[0]), args[1], args[2]).write();
  }

  void write() throws IOException {
    CommandLine all = new CommandLine(Curvefs.class);
    writePages(all);
    CommandLine mount = Objects.requireNonNull(all.getSubcommands().get("mount"));
    write("man/man8/mount.curvefs.8", new ManPage(mount, "mount.curvefs", 8).roff(version, date));
    // the script is sourced
    String completion = AutoComplete.bash("curvefs", all).replaceFirst("^#!.*\n", "");
    write("bash-completion/completions/curvefs", completion);
  }

  private void writePages(CommandLine command) throws IOException {
    command.getCommandSpec().mixinStandardHelpOptions(true);
    ManPage page = new ManPage(command, command.getCommandSpec().qualifiedName(), 1);
    write("man/man1/" + ManPage.name(command) + ".1", page.roff(version, date));
    for (CommandLine below : ManPage.subcommands(command)) {
      writePages(below);
    }
  }

  private void write(String name, String text) throws IOException {
    Path file = share.resolve(name);
    Files.createDirectories(file.getParent());
    Files.writeString(file, text);
  }
}
