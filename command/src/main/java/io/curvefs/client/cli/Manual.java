package io.curvefs.client.cli;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import picocli.AutoComplete;
import picocli.CommandLine;

/**
 * Writes man pages and the completion for bash, for {@code bin/package}. Both are made of what
 * {@code --help} is made of, so a new command or option is in them without a change here.
 */
public final class Manual {
  private final Path share;
  private final String version;
  private final String date;

  /**
   * @param share stands for {@code /usr/share}
   */
  Manual(Path share, String version, String date) {
    this.share = share;
    this.version = version;
    this.date = date;
  }

  /** Takes the directory, the version and its date. */
  public static void main(String[] args) throws IOException {
    new Manual(Path.of(args[0]), args[1], args[2]).write();
  }

  void write() throws IOException {
    CommandLine all = new CommandLine(Curvefs.class);
    writePages(all);
    CommandLine mount = Objects.requireNonNull(all.getSubcommands().get("mount"));
    write("man/man8/mount.curvefs.8", new ManPage(mount, "mount.curvefs", 8).roff(version, date));
    String completion = AutoComplete.bash("curvefs", all).replaceFirst("^#!.*\n", ""); // is sourced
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
