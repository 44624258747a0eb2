package io.curvefs.cli.support;

import picocli.CommandLine.Parameters;

/** A command whose first argument is the name of a file system. */
public abstract class FileSystemArgumentCommand extends MetaServerRequestCommand
    implements FileSystemOption.FirstArgument {
  @Parameters(index = "0", paramLabel = "NAME", description = "File system name.")
  public String name;

  @Override
  public String targetFileSystem() {
    return name;
  }
}
