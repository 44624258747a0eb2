package io.curvefs.cli.cache;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.control.warmup.WarmupTierUsage;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import java.io.IOException;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Counts how many of the given files and bytes are cached. */
@Command(
    name = "check",
    description = {
      "Count how many of the files and bytes are in each cache tier.",
      "Exits with 1 if some files could not be checked or a tier does not respond."
    })
final class WarmupCheckCommand implements Callable<Integer> {
  private static final double PERCENT = 100;

  @Mixin private WarmupPathOptions files;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException, InterruptedException {
    WarmupStatusPrinter done = files.run(WarmupJobKind.CHECK, WarmupTierSelection.BOTH);
    WarmupJobStatus job = done.job();
    if (json) {
      JsonOutput.print(values(job));
      WarmupStatusPrinter.printWarnings(job);
      done.printSkipReasons();
    } else {
      System.out.printf("%d files, %s%n", job.filesCached(), ByteSize.text(job.bytesDone()));
      for (WarmupTierUsage count : job.tiers()) {
        System.out.printf(
            "%s, %.1f %%%n", WarmupStatusPrinter.tierLine(count), percent(job, count));
        if (!count.problem().isEmpty()) {
          System.err.println(
              "curvefs: the counts are incomplete: " + TerminalEscaper.escape(count.problem()));
        }
      }
      done.printProblems();
    }
    boolean isKnown = job.tiers().stream().allMatch(count -> count.problem().isEmpty());
    return isKnown ? WarmupStatusPrinter.exitStatus(job) : 1;
  }

  private static double percent(WarmupJobStatus job, WarmupTierUsage count) {
    return job.bytesDone() > 0
        ? PERCENT * count.bytes() / job.bytesDone()
        : PERCENT * count.files() / Math.max(1, job.filesCached());
  }

  private static JsonObject values(WarmupJobStatus job) {
    JsonObject tiers = new JsonObject();
    for (WarmupTierUsage count : job.tiers()) {
      tiers.put(
          count.tier().name().toLowerCase(Locale.ROOT),
          new JsonObject()
              .with("files", count.files())
              .with("bytes", count.bytes())
              .with("percent", percent(job, count))
              .withIf(!count.problem().isEmpty(), "problem", count.problem()));
    }
    return new JsonObject()
        .with("files", job.filesCached())
        .with("bytes", job.bytesDone())
        .with("failed", job.filesFailed())
        .with("skipped", job.filesSkipped())
        .with("tiers", tiers);
  }
}
