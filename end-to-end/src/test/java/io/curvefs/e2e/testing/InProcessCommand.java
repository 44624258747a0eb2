package io.curvefs.e2e.testing;

import java.util.List;

/**
 * Runs {@code curvefs} commands without a process of their own, which costs each a second of the
 * processor. {@link Shell} runs them as users do: where the script around them, a signal or the
 * terminal matters.
 */
public final class InProcessCommand {
  private InProcessCommand() {}

  /** A command with its arguments, such as {@code stats}, a directory. */
  public static Shell.Result curvefs(Object... command) {
    return OwnCommand.run(List.of(command));
  }
}
