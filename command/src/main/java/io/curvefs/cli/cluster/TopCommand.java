package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.JobRankingReport;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.FileSystemOption;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.UserNames;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.JobMeasure;
import io.curvefs.proto.JobRanking;
import io.curvefs.proto.RankJobsRequest;
import io.curvefs.runtime.metrics.JobLoads;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** Ranks the jobs of all hosts, with one request to the coordinator. */
@Command(
    name = "top",
    description = {
      "Rank the jobs of all hosts by their load on the cluster. Shows each Slurm job, pod and"
          + " user with its metaserver requests, requests to the mounts, object store traffic and"
          + " waiting time, averaged over about 12 s and summed over its hosts."
    })
public final class TopCommand extends MetaServerRequestCommand
    implements FileSystemOption.FirstArgument {
  private enum Order {
    META,
    REQUESTS,
    STORE,
    WAIT;

    JobMeasure measure() {
      return switch (this) {
        case META -> JobMeasure.JOB_MEASURE_META;
        case REQUESTS -> JobMeasure.JOB_MEASURE_REQUESTS;
        case STORE -> JobMeasure.JOB_MEASURE_STORE;
        case WAIT -> JobMeasure.JOB_MEASURE_WAIT;
      };
    }
  }

  private enum Grouping {
    JOB,
    USER
  }

  @Parameters(
      index = "0",
      arity = "0..1",
      paramLabel = "NAME|MOUNT",
      description =
          "File system name, or a path in a mount of it. Default: all that the token covers")
  private String name = "";

  @Option(
      names = "--sort",
      paramLabel = "meta|requests|store|wait",
      description =
          "Rank by metaserver requests, requests to the mounts, bytes read from the store and"
              + " written, or waiting time. Default: meta")
  private Order order = Order.META;

  @Option(
      names = "--by",
      paramLabel = "job|user",
      description = "Print one row for each job, or for all jobs of each user. Default: job")
  private Grouping by = Grouping.JOB;

  @Option(names = "--top", paramLabel = "N", description = "Number of rows. Default: 20")
  private int top = 20;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Spec private CommandSpec spec;

  /** Null unless the argument is a path. */
  private @Nullable MountSourceAddress mounted;

  @Override
  public String targetFileSystem() {
    return mounted == null ? name : mounted.fileSystem();
  }

  @Override
  public List<HostPort> metaservers() {
    return mounted == null || spec.commandLine().getParseResult().hasMatchedOption("--meta")
        ? super.metaservers()
        : mounted.servers();
  }

  @Override
  public Integer call() throws IOException {
    if (top < 1 || top > JobLoads.RANKED_JOBS_MAX) {
      throw new IllegalArgumentException(
          "--top must be 1 to " + JobLoads.RANKED_JOBS_MAX + ", not " + top);
    }
    if (name.contains("/") || name.equals(".") || name.equals("..")) {
      MountTable.MountEntry mount =
          MountTable.containing(FileNameCodec.path(name).toRealPath())
              .orElseThrow(() -> new IOException(name + " is not in a CurveFS mount"));
      mounted = MountSourceAddress.parse(mount.source());
    }
    RankJobsRequest request =
        RankJobsRequest.newBuilder()
            .setFileSystem(targetFileSystem())
            .setOrder(order.measure())
            .setLimit(top)
            .setByUser(by == Grouping.USER)
            .build();
    JobRanking ranking;
    try (AdminClient client = connect()) {
      ranking =
          client
              .callCoordinator(CoordinateRequest.newBuilder().setRankJobs(request))
              .getJobRanking();
    }

    JobRankingReport report =
        new JobRankingReport(ranking, UserNames.of(JobRankingReport.uids(ranking)));
    if (json) {
      JsonOutput.print(report.toJson());
    } else {
      System.out.print(report.text());
    }
    return 0;
  }
}
