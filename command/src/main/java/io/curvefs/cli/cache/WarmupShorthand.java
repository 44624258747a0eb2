package io.curvefs.cli.cache;

import io.curvefs.client.text.FileNameCodec;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.Stack;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.IParameterPreprocessor;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

/**
 * Accepts JuiceFS's syntax, {@code warmup [--check | --evict] PATH}, by inserting the subcommand. A
 * misspelled or misplaced subcommand remains a usage error.
 */
final class WarmupShorthand implements IParameterPreprocessor {
  /** The first of the command's arguments is at the top of the stack. */
  @Override
  public boolean preprocess(
      Stack<String> arguments,
      CommandSpec command,
      @Nullable ArgSpec matched,
      Map<String, Object> info) {
    if (!arguments.isEmpty() && lacksSubcommand(arguments.peek(), arguments, command)) {
      List<String> options = arguments.subList(arguments.lastIndexOf("--") + 1, arguments.size());
      arguments.push(
          options.remove("--check") ? "check" : options.remove("--evict") ? "evict" : "add");
    }
    return false;
  }

  private static boolean lacksSubcommand(
      String first, List<String> arguments, CommandSpec command) {
    Set<String> subcommands = command.subcommands().keySet();
    if (subcommands.contains(first) || command.optionsMap().containsKey(first)) {
      return false;
    }
    for (int i = 0; i < arguments.size() - 1; i++) {
      boolean isList = arguments.get(i + 1).matches("-f|--file|--filelist|--order");
      if (subcommands.contains(arguments.get(i)) && !isList && !exists(arguments.get(i))) {
        return false;
      }
    }
    return first.startsWith("-") || first.contains("/") || exists(first);
  }

  private static boolean exists(String path) {
    return !path.contains("\0")
        && Files.exists(FileNameCodec.path(path), LinkOption.NOFOLLOW_LINKS);
  }
}
