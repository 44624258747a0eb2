package io.curvefs.cli.cache;

import io.curvefs.admin.support.JsonOutput;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.control.warmup.WarmupTierUsage;
import io.curvefs.client.text.ByteSize;
import java.io.IOException;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Evicts files from the caches. */
@Command(name = "evict", description = "Evict files from the caches, even if they are pinned.")
final class WarmupEvictCommand implements Callable<Integer> {
  @Mixin private WarmupPathOptions files;

  @Option(
      names = "--storage",
      paramLabel = "WHERE",
      description = "Cache to evict from: disk, memcached or both. Default: ${DEFAULT-VALUE}")
  private WarmupTierSelection storage = WarmupTierSelection.DISK;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException, InterruptedException {
    WarmupStatusPrinter done = files.run(WarmupJobKind.EVICT, storage);
    WarmupJobStatus job = done.job();
    if (json) {
      JsonOutput.print(done.json());
      return WarmupStatusPrinter.exitStatus(job);
    }
    for (WarmupTierUsage count : job.tiers()) {
      System.out.printf(
          "%s: %d files, %s evicted%n",
          count.tier().name().toLowerCase(Locale.ROOT),
          count.files(),
          ByteSize.text(count.bytes()));
    }
    done.printProblems();
    return WarmupStatusPrinter.exitStatus(job);
  }
}
