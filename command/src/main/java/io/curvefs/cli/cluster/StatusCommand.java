package io.curvefs.cli.cluster;

import io.curvefs.admin.backup.AtomicFileReplacement;
import io.curvefs.admin.cluster.JobRankingReport;
import io.curvefs.admin.status.ClusterOverview;
import io.curvefs.admin.status.OverviewCollector;
import io.curvefs.admin.status.StatusFindings;
import io.curvefs.admin.status.StatusJson;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.UserNames;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.tools.status.ActivityHistory;
import io.curvefs.tools.status.StatusPage;
import io.curvefs.tools.status.StatusServer;
import io.curvefs.tools.status.StatusText;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Shows the state of the whole cluster, as text, as JSON or as a web page. */
@Command(
    name = "status",
    description = {
      "Show the whole cluster on one screen, or as a web page. Begins with the problems and their"
          + " fixes, followed by the metaservers, file systems, mounts, caches and busiest jobs.",
      "Exits with 1 if 'curvefs cluster' finds a problem; if a mount fails calls, stalls them for 30 s"
          + " or cannot use its store; if a backup is late; if a memcached server does not respond; if"
          + " write-back data is lost, an hour old or on a silent mount; if volumes or the quota of a"
          + " root directory are 95 %% full; or if a part of the status is unknown."
    })
public final class StatusCommand extends MetaServerRequestCommand {
  @Option(names = "--json", description = "Print JSON, with all rows and up to 100 jobs.")
  private boolean json;

  @Option(
      names = "--html",
      paramLabel = "FILE",
      description = "Also write the status as one self-contained web page, with mode 600.")
  private @Nullable Path html;

  @Option(
      names = "--serve",
      description =
          "Serve the page and keep it current, until Ctrl-C. Prints its URL, which contains a secret.")
  private boolean serve;

  @Option(
      names = "--listen",
      paramLabel = "HOST:PORT",
      description = "The address for --serve. Default: a free port of 127.0.0.1")
  private @Nullable String listen;

  @Override
  public Integer call() throws IOException {
    if (serve && (json || html != null)) {
      throw new IllegalArgumentException("--serve excludes --json and --html: give only one");
    }
    if (!serve && listen != null) {
      throw new IllegalArgumentException("--listen is only for --serve: add --serve");
    }
    if (serve) {
      serve(HostPort.parse(listen == null ? "127.0.0.1:0" : listen));
      return 0;
    }
    ClusterOverview overview = collect();
    StatusFindings findings = new StatusFindings(overview);
    if (json) {
      JsonOutput.print(StatusJson.of(overview, findings));
    } else {
      System.out.print(StatusText.render(overview, findings));
    }
    if (html != null) {
      AtomicFileReplacement.write(html, StatusPage.render(overview, findings, null));
    }
    return findings.problems().isEmpty() ? 0 : 1;
  }

  private ClusterOverview collect() throws IOException {
    try (AdminClient client = connect()) {
      return OverviewCollector.collect(client, metaservers(), UserNames::of);
    }
  }

  /** Ends with an error if the token is rejected, so that a revoked token shows nothing more. */
  private void serve(HostPort address) throws IOException {
    ActivityHistory history = new ActivityHistory();
    try (StatusServer server = new StatusServer(address, page(history))) {
      if (!server.isOnLoopback()) {
        System.err.println(
            "curvefs: warning: the page and its secret cross the network unencrypted: prefer the default address and 'ssh -L'");
      }
      System.out.println("The status is at " + server.url() + " until Ctrl-C");
      while (!Thread.currentThread().isInterrupted()) {
        Scheduler.SYSTEM.pause(StatusServer.INTERVAL);
        server.setPage(page(history));
      }
    }
  }

  private String page(ActivityHistory history) throws IOException {
    ClusterOverview overview = collect();
    JobRankingReport jobs = overview.jobs();
    if (jobs != null) {
      history.add(overview.time(), jobs.ranking().getTotal());
    }
    return StatusPage.render(overview, new StatusFindings(overview), history);
  }
}
