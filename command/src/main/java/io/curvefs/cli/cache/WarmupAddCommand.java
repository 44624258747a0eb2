package io.curvefs.cli.cache;

import io.curvefs.admin.support.JsonOutput;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Starts a warmup job and shows its progress. */
@Command(
    name = "add",
    description = {
      "Prefetch files and directory trees. Each file is reported as cached, failed or"
          + " skipped, with a reason.",
      "Exits with 0 if all files were cached or skipped. A skip that may leave data uncached causes a warning."
    },
    footerHeading = "%nLists:%n",
    footer = {
      "  One path per line, absolute or relative to the current directory. With"
          + " --null, each path ends",
      "  with a NUL, so names can contain newlines. Paths that are outside any mount"
          + " or do not exist are",
      "  reported as failed. Symbolic links that end outside the mount cause a warning. Pipes,",
      "  sockets and devices are skipped. Use a list for names that are not valid in"
          + " the current locale."
    })
final class WarmupAddCommand implements Callable<Integer> {
  @Parameters(paramLabel = "PATH", arity = "0..*", description = "Files or directories in a mount.")
  private List<String> paths = new ArrayList<>();

  @Option(
      names = {"-f", "--file", "--filelist"},
      paramLabel = "FILE",
      description = "Prefetch the paths listed in FILE; '-' is standard input.")
  private @Nullable String fileList;

  @Option(
      names = "--storage",
      paramLabel = "WHERE",
      description =
          "Target cache: disk, memcached or both. Default: disk, and also memcached if the"
              + " mount uses it, whose problems then cause only a warning; only disk with"
              + " --order; only memcached with --distribute")
  private @Nullable WarmupTierSelection storage;

  @Option(
      names = {"-p", "--threads"},
      paramLabel = "N",
      description =
          "Number of download threads (1 to 1024); the mount uses as many as the link needs."
              + " Default: 8 per core of the mount, at least 128")
  private @Nullable Integer threads;

  @Option(
      names = "--bandwidth",
      paramLabel = "SIZE",
      description = "Bandwidth limit in bytes per second, such as 100M. Default: no limit")
  private @Nullable String bandwidth;

  @Option(
      names = "--pin",
      description =
          "Keep the blocks cached until 'curvefs warmup evict' or 'curvefs warmup unpin'.")
  private boolean pin;

  @Option(
      names = {"-d", "-b", "--detached", "--background"},
      description = "Print the job number and return; the job continues in the background.")
  private boolean detached;

  @Option(names = "--force", description = "Start even if the data does not fit in the cache.")
  private boolean force;

  @Mixin private FailedPathListOptions failed;

  @Option(
      names = "--distribute",
      paramLabel = "I/N",
      description = "Prefetch share I of N: each of N hosts loads its own share into memcached.")
  private @Nullable String distribute;

  @Option(
      names = "--order",
      paramLabel = "FILE",
      description = {
        "A list of files in the order in which this mount will read them, for datasets"
            + " larger than the cache. The job prefetches ahead of the reader and evicts the files"
            + " that it fetched after they are read. The reader fetches failed files itself. The job ends"
            + " after three hours without a read."
      })
  private @Nullable String order;

  @Option(
      names = "--window",
      paramLabel = "SIZE",
      description = "With --order, the maximum number of bytes prefetched but not yet read.")
  private @Nullable String window;

  @Option(names = "--json", description = "Print JSON at the end.")
  private boolean json;

  @Override
  public Integer call() throws IOException, InterruptedException {
    String list = list();
    WarmupShare share = distribute == null ? WarmupShare.ALL : WarmupShare.parse(distribute);
    WarmupTierSelection usual =
        distribute == null ? WarmupTierSelection.DISK : WarmupTierSelection.MEMCACHED;
    long windowBytes = windowBytes();
    WarmupControlClient warmups;
    int id;
    try (WarmupPaths given = WarmupPaths.open(paths, list, failed.separator())) {
      if (given.isEmptyList()) {
        System.err.println("curvefs: the list is empty: nothing to warm");
        return 0;
      }
      warmups = given.mount();
      if (detached) {
        given.requireAny(order != null);
      }
      WarmupJobRequest named =
          new WarmupJobRequest(
              WarmupJobKind.ADD,
              given.title(),
              storage == null ? usual : storage,
              threads == null ? WarmupJobRequest.THREADS_DEFAULT : threads,
              bandwidth == null ? 0 : ByteSize.parse("--bandwidth", bandwidth),
              pin,
              force,
              share,
              windowBytes);
      WarmupJobRequest wanted = storage == null ? named.withDefaultTiers() : named;
      id = given.submit(warmups, threads == null ? wanted.withAutoThreads() : wanted);
    }
    return detached ? detach(warmups, id) : watch(warmups, id);
  }

  private @Nullable String list() {
    if ((order == null) != (window == null)) {
      throw new IllegalArgumentException("options --order and --window must be used together");
    }
    if (order != null && (fileList != null || !paths.isEmpty())) {
      throw new IllegalArgumentException(
          "option --order already lists the files: pass no other paths or lists");
    }
    if (detached && failed.isRequested()) {
      throw new IllegalArgumentException(
          "option --failed-to needs to wait for the job: use 'curvefs warmup status JOB"
              + " --failed-to'");
    }
    return order == null ? fileList : order;
  }

  private long windowBytes() {
    if (window == null) {
      return 0;
    }
    long bytes = ByteSize.parse("--window", window);
    if (bytes == 0) {
      throw new IllegalArgumentException("option --window must be above 0");
    }
    return bytes;
  }

  private int detach(WarmupControlClient warmups, int id) throws IOException, InterruptedException {
    WarmupProgressDisplay.detach(warmups, id);
    if (json) {
      JsonOutput.print(Map.of("mount", FileNameCodec.of(warmups.mount().root()), "id", id));
    } else {
      System.out.println(id);
    }
    return 0;
  }

  private int watch(WarmupControlClient warmups, int id) throws IOException, InterruptedException {
    String call = " " + id + " --mount " + FileNameCodec.of(warmups.mount().root());
    Thread leaving =
        new Thread(
            () ->
                System.err.println(
                    ("\ncurvefs: the job continues in the background: use 'curvefs warmup status%s"
                            + " --watch' or 'curvefs warmup cancel%s'")
                        .formatted(call, call)));
    Runtime.getRuntime().addShutdownHook(leaving);
    WarmupJobStatus job;
    try {
      job = WarmupProgressDisplay.await(warmups, id, json);
    } finally {
      Runtime.getRuntime().removeShutdownHook(leaving);
    }
    WarmupStatusPrinter result = new WarmupStatusPrinter(warmups, job);
    failed.write(result);
    if (json) {
      JsonOutput.print(result.json());
      WarmupStatusPrinter.printWarnings(job);
    } else {
      result.printResult();
    }
    return WarmupStatusPrinter.exitStatus(job);
  }
}
