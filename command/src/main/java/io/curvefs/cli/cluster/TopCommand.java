package io.curvefs.cli.cluster;

import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.JsonOutput;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.UserNames;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.JobMeasure;
import io.curvefs.proto.JobRanking;
import io.curvefs.proto.RankJobsRequest;
import io.curvefs.runtime.metrics.JobLoads;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Ranks the jobs of all hosts, with one request to the coordinator. */
@Command(
    name = "top",
    description = {
      "Rank the jobs of all hosts by their load on the cluster. Shows each Slurm job, pod and"
          + " user with its metaserver requests, requests to the mounts, object store traffic and"
          + " waiting time, averaged over about 12 s and summed over its hosts."
    })
public final class TopCommand extends MetaServerRequestCommand {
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
      paramLabel = "NAME",
      description = "File system name. Default: all that the token covers")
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

  @Override
  public String targetFileSystem() {
    return name;
  }

  @Override
  public Integer call() throws IOException {
    if (top < 1 || top > JobLoads.RANKED_JOBS_MAX) {
      throw new IllegalArgumentException(
          "--top must be 1 to " + JobLoads.RANKED_JOBS_MAX + ", not " + top);
    }
    RankJobsRequest request =
        RankJobsRequest.newBuilder()
            .setFileSystem(name)
            .setOrder(order.measure())
            .setLimit(top)
            .setByUser(by == Grouping.USER)
            .build();
    JobRanking ranking;
    try (AdminClient client = connect()) {
      ranking =
          client
              .callCoordinatorIfSupported(
                  CoordinateRequest.newBuilder().setRankJobs(request),
                  "upgrade them; until then 'curvefs profile DIR --by job' shows one host's jobs")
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
