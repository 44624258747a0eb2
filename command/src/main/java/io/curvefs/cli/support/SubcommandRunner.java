package io.curvefs.cli.support;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.runtime.metrics.BuildVersion;
import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.IParameterExceptionHandler;
import picocli.CommandLine.IParameterPreprocessor;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.UnmatchedArgumentException;

/** Parses the command line and runs a subcommand of a program. */
public final class SubcommandRunner {
  /** The exit status of a command whose change is stored, but not yet in force on every host. */
  private static final int UNCONFIRMED = 3;

  static {
    // Picocli would load these classes, and search all jars for Groovy's, whatever the options are.
    System.setProperty("picocli.converters.excludes", "java.sql.*,java.time.*");
    System.setProperty("picocli.disable.closures", "true");
  }

  private final Class<?> program;

  /** Creates a runner for the class whose annotation lists the subcommands. */
  public SubcommandRunner(Class<?> program) {
    this.program = program;
  }

  /** Runs the subcommand named by this process's arguments, and exits with its status. */
  public void runAndExit(String... args) {
    Locale.setDefault(Locale.ROOT); // scripts parse the numbers
    System.setOut(rawPrintStream(FileDescriptor.out));
    System.setErr(rawPrintStream(FileDescriptor.err));
    JdkLogForwarder.selectByDefault();
    Thread.setDefaultUncaughtExceptionHandler(SubcommandRunner::printUncaught);
    Preloader.startFor(args.length == 0 ? "" : args[0]);
    System.exit(run(rawArguments(args)));
  }

  /** Standard error is the log of a server. */
  private static void printUncaught(Thread thread, Throwable failure) {
    System.err.print(
        "Exception in thread \"%s\" %s"
            .formatted(
                TerminalEscaper.escape(thread.getName()), EscapingLogEncoder.stackTrace(failure)));
  }

  /** Returns a stream that prints file names as their raw bytes. */
  private static PrintStream rawPrintStream(FileDescriptor descriptor) {
    return new PrintStream(
        new BufferedOutputStream(new FileOutputStream(descriptor)), true, FileNameCodec.CHARSET);
  }

  /**
   * Rereads the arguments as raw bytes, because Java decodes them in the locale's charset and loses
   * invalid bytes.
   */
  private static String[] rawArguments(String[] args) {
    try {
      List<String> all =
          List.of(
              FileNameCodec.of(Files.readAllBytes(Path.of("/proc/self/cmdline"))).split("\0", -1));
      int end = all.size() - 1; // each argument ends with a NUL
      return all.subList(end - args.length, end).toArray(new String[0]);
    } catch (IOException e) {
      return args; // /proc is unavailable
    }
  }

  private static String text(Exception failure) {
    return TerminalEscaper.escape(String.valueOf(failure.getMessage()));
  }

  /**
   * Builds the command line. Loads only the named subcommand if there is one, because loading all
   * of them is slow.
   */
  public CommandLine commandLineFor(String... args) {
    Command all = annotation(program);
    CommandSpec bare = CommandSpec.create().name(all.name());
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

  /** Adds --help, --version and --fs to the commands, which share one version. */
  private static CommandLine withStandardOptions(CommandLine command) {
    IParameterPreprocessor own = command.getCommandSpec().preprocessor();
    command
        .getCommandSpec()
        .mixinStandardHelpOptions(true)
        .preprocessor(
            (arguments, spec, matched, info) ->
                own.preprocess(arguments, spec, matched, info)
                    || new FileSystemOption().preprocess(arguments, spec, matched, info))
        .versionProvider(SubcommandRunner::version);
    CommandList.install(command);
    command.getSubcommands().values().stream()
        .distinct()
        .forEach(SubcommandRunner::withStandardOptions);
    return command;
  }

  /** Returns the subcommands with this name, unless the program has such a command itself. */
  private static List<String> commandsBelow(CommandLine program, String name) {
    return program.getSubcommands().containsKey(name)
        ? List.of()
        : program.getSubcommands().values().stream()
            .distinct()
            .flatMap(command -> Stream.ofNullable(command.getSubcommands().get(name)))
            .map(command -> "'" + command.getCommandSpec().qualifiedName() + "'")
            .toList();
  }

  /** Whether a group of commands got another word, such as a path, in place of a command. */
  private static boolean lacksSubcommand(UnmatchedArgumentException failure) {
    CommandLine group = failure.getCommandLine();
    return group.getParent() != null
        && !group.getSubcommands().isEmpty()
        && !failure.getUnmatched().isEmpty()
        && !failure.isUnknownOption();
  }

  private static int printSubcommands(UnmatchedArgumentException failure) {
    CommandLine group = failure.getCommandLine();
    String name = group.getCommandSpec().qualifiedName();
    System.err.printf(
        "curvefs: '%s' is not a command of '%s': type '%s COMMAND ...' with one of %s%n",
        TerminalEscaper.escape(failure.getUnmatched().get(0)),
        name,
        name,
        ManPage.subcommands(group).stream()
            .map(command -> command.getCommandName()) // no reference; see ClassListGenerator
            .collect(Collectors.joining(", ")));
    return CommandLine.ExitCode.USAGE;
  }

  private static boolean hasUnconfirmedChange(CommandLine.ParseResult parsed) {
    return parsed.asCommandLineList().stream()
        .map(line -> line.getCommandSpec().userObject())
        .anyMatch(
            command ->
                command instanceof MetaServerRequestCommand request
                    && request.hasUnconfirmedChange());
  }

  private static String[] version() {
    return new String[] {"curvefs " + BuildVersion.text()};
  }

  /**
   * Runs a command in this process. An expected failure is printed as one line on standard error.
   *
   * @return the exit status
   */
  public int run(String... args) {
    String[] expanded;
    try {
      expanded = ArgumentFiles.expand(args);
    } catch (IOException e) {
      System.err.println("curvefs: " + text(NioExceptionMessages.withReason(e)));
      return CommandLine.ExitCode.SOFTWARE;
    }
    if (expanded.length == 1 && List.of("--version", "-V").contains(expanded[0])) {
      System.out.println(version()[0]); // starting the parser would double the time
      return CommandLine.ExitCode.OK;
    }
    CommandLine line = withStandardOptions(commandLineFor(expanded));
    List<String> meant = expanded.length == 0 ? List.of() : commandsBelow(line, expanded[0]);
    if (!meant.isEmpty()) {
      System.err.printf(
          "curvefs: there is no command '%s': did you mean %s?%n",
          expanded[0], String.join(" or ", meant));
      return CommandLine.ExitCode.USAGE;
    }
    IParameterExceptionHandler standard = line.getParameterExceptionHandler();
    return line.setExpandAtFiles(false)
        .setParameterExceptionHandler(
            (failure, arguments) ->
                failure instanceof UnmatchedArgumentException unmatched
                        && lacksSubcommand(unmatched)
                    ? printSubcommands(unmatched)
                    : standard.handleParseException(failure, arguments))
        .setExecutionStrategy(
            parsed -> {
              EmptyPathCheck.check(parsed);
              int status = new CommandLine.RunLast().execute(parsed);
              return status == 0 && hasUnconfirmedChange(parsed) ? UNCONFIRMED : status;
            })
        .registerConverter(Path.class, FileNameCodec::path)
        .setUsageHelpWidth(110)
        .setExecutionExceptionHandler(
            (failure, command, parsed) -> {
              Exception cause =
                  failure instanceof UncheckedIOException io ? io.getCause() : failure;
              if (cause instanceof IOException expected) {
                command
                    .getErr()
                    .println("curvefs: " + text(NioExceptionMessages.withReason(expected)));
              } else if (failure instanceof IllegalArgumentException) {
                command.getErr().println("curvefs: " + text(failure));
              } else {
                command.getErr().print(EscapingLogEncoder.stackTrace(failure));
                command.getErr().flush();
              }
              return CommandLine.ExitCode.SOFTWARE;
            })
        .setCaseInsensitiveEnumValuesAllowed(true)
        .execute(expanded);
  }
}
