package io.curvefs.cli.support;

import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.ExecutionException;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParseResult;

/**
 * Rejects empty paths, so that an unset shell variable selects neither the working directory nor a
 * whole file system. An argument is a path if its type or its label says so.
 */
public final class EmptyPathCheck {
  /** A command that reports an empty path in its result, and continues with its other paths. */
  public interface ReportsEmptyPaths {}

  private EmptyPathCheck() {}

  static void check(ParseResult parsed) {
    if (parsed.commandSpec().userObject() instanceof ReportsEmptyPaths) {
      return;
    }
    for (ArgSpec argument : parsed.matchedArgs().stream().distinct().toList()) {
      if (isPath(argument) && argument.originalStringValues().contains("")) {
        String name =
            argument instanceof OptionSpec option ? option.longestName() : argument.paramLabel();
        String message = name + " is empty: give a path, and check for an unset shell variable";
        throw new ExecutionException(
            parsed.commandSpec().commandLine(), message, new IllegalArgumentException(message));
      }
    }
    parsed.subcommands().forEach(EmptyPathCheck::check);
  }

  private static boolean isPath(ArgSpec argument) {
    return List.of(argument.auxiliaryTypes()).contains(Path.class)
        || argument.paramLabel().matches(".*\\b(PATH|FILE|DIR|SOCKET)\\b.*");
  }
}
