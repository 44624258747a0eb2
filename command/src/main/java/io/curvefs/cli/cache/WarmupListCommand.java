package io.curvefs.cli.cache;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Lists warmup jobs. */
@Command(
    name = "list",
    description = "List the jobs and pins of one mount, or of all mounts on this host.")
final class WarmupListCommand implements Callable<Integer> {
  @Parameters(
      index = "0",
      arity = "0..1",
      paramLabel = "DIR",
      description = "Any path in the mount.")
  private @Nullable Path directory;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  private record Listing(List<WarmupJobStatus> jobs, long pinnedBytes) {}

  @Override
  public Integer call() throws IOException {
    List<MountControlClient> mounts = WarmupCommand.mounts(directory);
    Map<String, Listing> all = new LinkedHashMap<>();
    WarmupCommand.queryAll(mounts, mount -> new Listing(mount.jobs(), mount.pinnedBytes()))
        .forEach((mount, listing) -> all.put(FileNameCodec.of(mount.mount().root()), listing));
    int exit = all.size() == mounts.size() ? 0 : 1;
    if (json) {
      JsonObject described = new JsonObject();
      all.forEach(
          (mount, listing) ->
              described.put(mount, listing.jobs.stream().map(WarmupJobJson::of).toList()));
      JsonOutput.print(described);
      return exit;
    }
    all.forEach(
        (mount, listing) -> {
          List<WarmupJobStatus> jobs = listing.jobs;
          System.out.println(
              TerminalEscaper.escape(mount) + (jobs.isEmpty() ? ": no warmups" : ":"));
          jobs.forEach(job -> System.out.println("  " + WarmupStatusPrinter.line(job)));
          printPins(listing);
        });
    return exit;
  }

  private static void printPins(Listing listing) {
    if (listing.pinnedBytes == 0) {
      return;
    }
    System.out.println("  pinned in the disk cache: " + ByteSize.text(listing.pinnedBytes));
    for (WarmupJobStatus job : listing.jobs) {
      if (job.pins()) {
        System.out.printf(
            "    job %d pinned %s at %s  %s%n",
            job.id(),
            ByteSize.text(job.bytesDone()),
            TimeFormat.LOCAL.format(Instant.ofEpochSecond(job.createdSeconds())),
            TerminalEscaper.escape(job.request().title()));
      }
    }
  }
}
