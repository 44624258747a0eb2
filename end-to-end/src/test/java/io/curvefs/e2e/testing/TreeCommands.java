package io.curvefs.e2e.testing;

import java.util.ArrayList;
import java.util.List;

/** {@code curvefs quota} and {@code curvefs clone}, run in this JVM. */
public final class TreeCommands {
  private TreeCommands() {}

  /** Of a file system of the {@link SharedCluster}. */
  public static Shell.Result quota(String subcommand, Mount mount, Object... arguments) {
    List<Object> command = new ArrayList<>(List.of("quota", subcommand, mount.fileSystem()));
    command.addAll(List.of(arguments));
    command.addAll(List.of("--meta", SharedCluster.get().addresses()));
    return OwnCommand.run(command);
  }

  public static Shell.Result cloneTree(Object source, Object destination) {
    return OwnCommand.run(List.of("clone", source, destination));
  }
}
