package io.curvefs.cli.cache;

import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** The paths of a check or an eviction. */
final class WarmupPathOptions {
  @Spec(Spec.Target.MIXEE)
  private CommandSpec command;

  @Parameters(paramLabel = "PATH", arity = "0..*", description = "Files or directories in a mount.")
  private List<String> paths = new ArrayList<>();

  @Option(
      names = {"-f", "--file", "--filelist"},
      paramLabel = "FILE",
      description = "Read paths from FILE, as 'curvefs warmup add' does; '-' is standard input.")
  private @Nullable String fileList;

  @Option(
      names = {"-0", "--null"},
      description = "Paths in the list are separated by NUL characters instead of newlines.")
  private boolean nulls;

  WarmupStatusPrinter run(WarmupJobKind kind, WarmupTierSelection storage)
      throws IOException, InterruptedException {
    if (paths.isEmpty() && fileList == null) {
      throw new ParameterException(
          command.commandLine(), "Missing required parameter: 'PATH' or --filelist");
    }
    try (WarmupPaths given = WarmupPaths.open(paths, fileList, nulls ? '\0' : '\n')) {
      if (given.isEmptyList()) {
        throw new IOException("the list is empty: it needs at least one path");
      }
      WarmupControlClient mount = given.mount();
      return WarmupProgressDisplay.awaitDone(
          mount, given.submit(mount, WarmupJobRequest.of(kind, given.title(), storage)));
    }
  }
}
