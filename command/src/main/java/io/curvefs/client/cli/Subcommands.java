package io.curvefs.client.cli;

import io.curvefs.client.text.Printable;
import io.curvefs.client.text.RawText;
import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;

/** The subcommands of a program, as people type them. */
public final class Subcommands {
  private final Class<?> program;

  /**
   * @param program has the annotation that names its subcommands
   */
  public Subcommands(Class<?> program) {
    this.program = program;
  }

  /** Runs the one that this process was started for, and ends it. */
  public void runAndExit(String... args) {
    Locale.setDefault(Locale.ROOT); // numbers are for scripts too
    System.setOut(written(FileDescriptor.out));
    System.setErr(written(FileDescriptor.err));
    System.exit(run(asTyped(args)));
  }

  /** What is printed of names are their bytes. */
  private static PrintStream written(FileDescriptor descriptor) {
    return new PrintStream(
        new BufferedOutputStream(new FileOutputStream(descriptor)), true, RawText.CHARSET);
  }

  /** Java reads arguments as text of the locale, and loses what is none. */
  private static String[] asTyped(String[] args) {
    try {
      List<String> all =
          List.of(RawText.of(Files.readAllBytes(Path.of("/proc/self/cmdline"))).split("\0", -1));
      int end = all.size() - 1; // each ends with a NUL
      return all.subList(end - args.length, end).toArray(new String[0]);
    } catch (IOException e) {
      return args; // without /proc
    }
  }

  private static String text(Exception failure) {
    return Printable.of(String.valueOf(failure.getMessage()));
  }

  /** All commands; only the one that is named where one is, since reading them takes long. */
  CommandLine named(String... args) {
    Command all = annotation(program);
    CommandSpec bare = CommandSpec.create().name(all.name());
    if (args.length == 1 && List.of("--version", "-V").contains(args[0])) {
      return new CommandLine(bare);
    }
    for (Class<?> command : all.subcommands()) {
      if (args.length > 0 && annotation(command).name().equals(args[0])) {
        return new CommandLine(bare).addSubcommand(command);
      }
    }
    return new CommandLine(program);
  }

  private static Command annotation(Class<?> command) {
    return Objects.requireNonNull(command.getAnnotation(Command.class));
  }

  /** All commands have --help and --version, and are of one version. */
  private static CommandLine withStandardOptions(CommandLine command) {
    command.getCommandSpec().mixinStandardHelpOptions(true).versionProvider(Subcommands::version);
    CommandList.install(command);
    command.getSubcommands().values().stream().distinct().forEach(Subcommands::withStandardOptions);
    return command;
  }

  private static String[] version() {
    String version = Subcommands.class.getPackage().getImplementationVersion();
    return new String[] {"curvefs " + (version == null ? "(not packaged)" : version)};
  }

  /**
   * Runs a command in this process; an expected failure is one line on standard error.
   *
   * @return the exit status
   */
  public int run(String... args) {
    return withStandardOptions(named(args))
        .registerConverter(Path.class, RawText::path)
        .setUsageHelpWidth(110)
        .setExecutionExceptionHandler(
            (failure, command, parsed) -> {
              if (failure instanceof IOException expected) {
                command.getErr().println("curvefs: " + text(Failures.explained(expected)));
              } else if (failure instanceof IllegalArgumentException) {
                command.getErr().println("curvefs: " + text(failure));
              } else {
                failure.printStackTrace(command.getErr());
              }
              return CommandLine.ExitCode.SOFTWARE;
            })
        .setCaseInsensitiveEnumValuesAllowed(true)
        .execute(args);
  }
}
