package io.curvefs.cli.cache;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Lists warmup jobs. */
@Command(name = "list", description = "List the jobs of one mount, or of all mounts on this host.")
final class WarmupListCommand implements Callable<Integer> {
  @Parameters(
      index = "0",
      arity = "0..1",
      paramLabel = "DIR",
      description = "Any path in the mount.")
  private @Nullable Path directory;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    List<MountControlClient> mounts = WarmupCommand.mounts(directory);
    Map<String, List<WarmupJobStatus>> all = new LinkedHashMap<>();
    WarmupCommand.queryAll(mounts, WarmupControlClient::jobs)
        .forEach((mount, jobs) -> all.put(FileNameCodec.of(mount.mount().root()), jobs));
    int exit = all.size() == mounts.size() ? 0 : 1;
    if (json) {
      JsonObject described = new JsonObject();
      all.forEach(
          (mount, jobs) -> described.put(mount, jobs.stream().map(WarmupJobJson::of).toList()));
      JsonOutput.print(described);
      return exit;
    }
    all.forEach(
        (mount, jobs) -> {
          System.out.println(
              TerminalEscaper.escape(mount) + (jobs.isEmpty() ? ": no warmups" : ":"));
          jobs.forEach(job -> System.out.println("  " + WarmupStatusPrinter.line(job)));
        });
    return exit;
  }
}
