package io.curvefs.client.cli;

import picocli.CommandLine.Parameters;

/** A command whose first argument is the name of a file system. */
abstract class FileSystemCommand extends AdminCommand {
  @Parameters(index = "0", paramLabel = "NAME", description = "File system name.")
  String name;

  @Override
  String targetFileSystem() {
    return name;
  }
}
