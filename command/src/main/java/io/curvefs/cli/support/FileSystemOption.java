package io.curvefs.cli.support;

import java.util.Map;
import java.util.Stack;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.IParameterPreprocessor;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

/** Lets {@code --fs NAME}, which some commands require, stand for the first argument of others. */
public final class FileSystemOption implements IParameterPreprocessor {
  private static final String OPTION = "--fs";

  /** A command whose first argument can be the name of a file system. */
  public interface FirstArgument {}

  FileSystemOption() {}

  /** The first of the command's arguments is at the top of the stack. */
  @Override
  public boolean preprocess(
      Stack<String> arguments,
      CommandSpec command,
      @Nullable ArgSpec matched,
      Map<String, Object> info) {
    if (!(command.userObject() instanceof FirstArgument)) {
      return false;
    }
    for (int i = arguments.size() - 1; i >= 0 && !arguments.get(i).equals("--"); i--) {
      if (arguments.get(i).startsWith(OPTION + "=")) {
        arguments.push(arguments.remove(i).substring(OPTION.length() + 1));
        break;
      }
      if (i > 0 && arguments.get(i).equals(OPTION)) {
        arguments.remove(i);
        arguments.push(arguments.remove(i - 1));
        break;
      }
    }
    return false;
  }
}
