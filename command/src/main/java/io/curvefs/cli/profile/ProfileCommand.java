package io.curvefs.cli.profile;

import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.activity.JobActivity;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.MountActivity;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.tools.profile.AccessLogAggregator;
import io.curvefs.tools.profile.AccessLogAggregator.GroupingField;
import io.curvefs.tools.profile.AccessLogIntervalProfiler;
import io.curvefs.tools.profile.AccessLogTail;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Breaks down the request latency of a mount from its access log, or from its counters by job. */
@Command(
    name = "profile",
    description = {
      "Break down request latency from an access log or a live mount.",
      "A mount writes an access log when it is mounted with -o access_log=FILE.",
      "--by job needs none: it shows your own Slurm jobs or your pod, and all jobs to root."
    })
public final class ProfileCommand implements Callable<Integer> {
  private static final int LIVE_SECONDS = 2;
  private static final String INPUT = "-";

  private enum Grouping {
    OP,
    UID,
    PID,
    INODE,
    JOB;

    /** Returns the field of the access log, which has none for the job. */
    GroupingField field() {
      return GroupingField.valueOf(name());
    }
  }

  /** Prints the table of an interval that has just ended. */
  private interface IntervalPrinter {
    void print(Instant begin) throws IOException;
  }

  @Parameters(
      index = "0",
      paramLabel = "FILE|-|DIR",
      description = "An access log, '-' for standard input, or any directory in a mount.")
  private String source;

  @Option(
      names = "--by",
      paramLabel = "op|uid|pid|inode|job",
      description = "Field to group requests by. Default: op")
  private Grouping by = Grouping.OP;

  @Option(
      names = "--interval",
      paramLabel = "SECONDS",
      description =
          "Print one table per interval. Default: one table for a whole log; 2 s for a mount")
  private @Nullable Integer interval;

  @Option(
      names = "--count",
      paramLabel = "N",
      description = "For a mount, stop after N tables. Default: run until Ctrl-C; 1 with --json")
  private @Nullable Integer count;

  @Option(names = "--top", paramLabel = "N", description = "Number of rows per table. Default: 20")
  private int top = 20;

  @Option(names = "--json", description = "Print one JSON document.")
  private boolean json;

  /** The intervals collected for JSON output. */
  private final List<JsonObject> intervals = new ArrayList<>();

  @Override
  public Integer call() throws IOException {
    if ((interval != null && interval < 1) || (count != null && count < 1) || top < 1) {
      throw new IllegalArgumentException("--interval, --count and --top must be at least 1");
    }
    if (by == Grouping.JOB) {
      followJobs();
    } else if (source.equals(INPUT)) {
      profileLog(System.in);
    } else if (Files.isDirectory(FileNameCodec.path(source))) {
      follow(MountControlClient.containing(FileNameCodec.path(source)));
    } else {
      try (InputStream file = Files.newInputStream(FileNameCodec.path(source))) {
        profileLog(file);
      } catch (FileSystemException e) {
        throw new IOException("cannot read the access log " + source + ": " + e, e);
      }
    }
    if (json) {
      JsonOutput.print(Map.of("by", by.name().toLowerCase(Locale.ROOT), "intervals", intervals));
    }
    return 0;
  }

  private void profileLog(InputStream log) throws IOException {
    AccessLogIntervalProfiler series =
        new AccessLogIntervalProfiler(
            by.field(), interval == null ? null : Duration.ofSeconds(interval));
    BufferedReader lines = new BufferedReader(new InputStreamReader(log, StandardCharsets.UTF_8));
    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      series.add(line).ifPresent(part -> show(part.begin(), part.profile()));
    }
    show(series.current().begin(), series.current().profile());
  }

  private void follow(MountControlClient mount) throws IOException {
    String none = "the mount at %s writes no access log: mount it with -o access_log=FILE";
    Path log = mount.accessLog().orElseThrow(() -> new IOException(none.formatted(mount.root())));
    try (AccessLogTail tail = new AccessLogTail(log)) {
      InterruptibleRunner.run(
          () ->
              repeat(
                  mount,
                  begin -> {
                    AccessLogAggregator profile = new AccessLogAggregator(by.field());
                    tail.read(profile::add);
                    show(begin, profile);
                  }));
    } catch (FileSystemException e) {
      throw new IOException(
          "cannot read the access log " + log + " of " + mount.root() + ": " + e, e);
    }
  }

  private void repeat(MountControlClient mount, IntervalPrinter printer) throws IOException {
    int seconds = interval == null ? LIVE_SECONDS : interval;
    int tables = count == null ? (json ? 1 : Integer.MAX_VALUE) : count;
    long next = System.nanoTime();
    // stop when the pipe closes, as with head(1)
    for (int table = 0; table < tables && !System.out.checkError(); table++) {
      Instant begin = Instant.now();
      next += TimeUnit.SECONDS.toNanos(seconds);
      InterruptibleRunner.sleepUntil(next);
      mount.requirePresent();
      printer.print(begin);
    }
  }

  private static JsonObject toJson(AccessLogAggregator.ProfileRow line) {
    return new JsonObject()
        .with("key", line.key())
        .with("count", line.count())
        .with("average_seconds", line.averageMicros() / 1e6)
        .with("p99_seconds", line.p99Micros() / 1e6)
        .with("total_seconds", line.totalSeconds())
        .with("share_percent", line.sharePercent());
  }

  private void show(@Nullable Instant begin, AccessLogAggregator profile) {
    List<AccessLogAggregator.ProfileRow> lines = profile.lines(top);
    if (json) {
      JsonObject shown = new JsonObject();
      shown.put("begin", begin == null ? "" : begin.toString());
      shown.put("requests", profile.records());
      shown.put("malformed", profile.malformed());
      shown.put("lines", lines.stream().map(ProfileCommand::toJson).toList());
      intervals.add(shown);
      return;
    }
    TextTable table = new TextTable(by.name(), "COUNT", "AVG µs", "P99 µs", "TOTAL s", "SHARE %");
    for (AccessLogAggregator.ProfileRow line : lines) {
      table.row(
          line.key(),
          line.count(),
          String.format(Locale.ROOT, "%.0f", line.averageMicros()),
          line.p99Micros(),
          String.format(Locale.ROOT, "%.3f", line.totalSeconds()),
          String.format(Locale.ROOT, "%.1f", line.sharePercent()));
    }
    System.out.printf(
        "%s%d requests%n%s%n", begin == null ? "" : begin + ": ", profile.records(), table);
    if (profile.malformed() > 0) {
      System.err.println(
          "curvefs: skipped " + profile.malformed() + " lines that are not in access log format");
    }
  }

  private void followJobs() throws IOException {
    if (!Files.isDirectory(FileNameCodec.path(source))) {
      throw new IllegalArgumentException(
          source
              + " is not a directory, and an access log names no jobs: give --by job a directory in a mount");
    }
    MountControlClient mount = MountControlClient.containing(FileNameCodec.path(source));
    AtomicReference<MountActivity> last = new AtomicReference<>(mount.activity());
    InterruptibleRunner.run(
        () ->
            repeat(
                mount,
                begin -> {
                  MountActivity now = mount.activity();
                  showJobs(begin, now.jobsSince(last.getAndSet(now)));
                }));
  }

  private void showJobs(Instant begin, List<JobActivity> all) {
    long requests = all.stream().mapToLong(job -> job.total().requests()).sum();
    List<JobActivity> jobs =
        all.stream()
            .filter(job -> job.total().requests() > 0 || job.inFlight() > 0)
            .sorted(Comparator.comparingDouble(JobActivity::busySeconds).reversed())
            .limit(top)
            .toList();
    if (json) {
      intervals.add(
          new JsonObject()
              .with("begin", begin.toString())
              .with("requests", requests)
              .with("lines", jobs.stream().map(ProfileCommand::toJson).toList()));
      return;
    }

    List<String> headings =
        new ArrayList<>(List.of("JOB", "UID", "COUNT", "READ", "WRITTEN", "BUSY s"));
    for (ServiceTier tier : ServiceTier.values()) {
      headings.add(tier + " s");
    }
    TextTable table = new TextTable(headings);
    for (JobActivity job : jobs) {
      long written = job.tier(ServiceTier.WRITES).bytes();
      List<Object> cells =
          new ArrayList<>(
              List.of(
                  job.key().label(),
                  job.key().uid() == JobKey.UNKNOWN_UID ? "-" : job.key().uid(),
                  job.total().requests(),
                  ByteSize.text(job.total().bytes() - written),
                  ByteSize.text(written),
                  String.format(Locale.ROOT, "%.3f", job.busySeconds())));
      for (ServiceTier tier : ServiceTier.values()) {
        cells.add(String.format(Locale.ROOT, "%.3f", job.tier(tier).waitSeconds()));
      }
      table.row(cells);
    }
    System.out.printf("%s: %d requests%n%s%n", begin, requests, table);
  }

  private static JsonObject toJson(JobActivity job) {
    JsonObject tiers = new JsonObject();
    for (ServiceTier tier : ServiceTier.values()) {
      TierUsage usage = job.tier(tier);
      tiers.put(
          tier.name().toLowerCase(Locale.ROOT),
          new JsonObject()
              .with("requests", usage.requests())
              .with("bytes", usage.bytes())
              .with("wait_seconds", usage.waitSeconds()));
    }
    return new JsonObject()
        .with("key", job.key().label())
        .with("uid", job.key().uid())
        .with("count", job.total().requests())
        .with("total_seconds", job.total().waitSeconds())
        .with("busy_seconds", job.busySeconds())
        .with("tiers", tiers);
  }
}
