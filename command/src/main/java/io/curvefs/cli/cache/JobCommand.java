package io.curvefs.cli.cache;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.UserNames;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.control.TreeJobDescription;
import io.curvefs.proto.MountJob;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Parent of the commands for all kinds of jobs in this host's mounts. */
@Command(
    name = "job",
    description = {
      "List and cancel the commands and warmups that run in mounts.",
      "Root and the user who mounted reach all users' jobs, and other users their own."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {JobCommand.ListJobsCommand.class, JobCommand.CancelJobsCommand.class})
public final class JobCommand {
  private JobCommand() {}

  private record ListedJob(String mount, MountJob job) {
    long uid() {
      return Integer.toUnsignedLong(job.getUid());
    }

    String path() {
      boolean isInMount =
          job.getId().startsWith(TreeJobDescription.ID_PREFIX) && !job.getPath().isEmpty();
      String path = FileNameCodec.of(job.getPath());
      return isInMount ? (mount + path).replaceFirst("/$", "") : path;
    }

    long ageSeconds() {
      return Math.max(0, Instant.now().getEpochSecond() - job.getStartedSeconds());
    }

    String progress() {
      StringJoiner text = new StringJoiner(", ");
      new TreeMap<>(job.getCountsMap())
          .forEach(
              (name, count) -> {
                if (count != 0) {
                  text.add(name + " " + (name.endsWith("bytes") ? ByteSize.text(count) : count));
                }
              });
      return (job.getWaiting().isEmpty() ? text : text.add("waiting: " + job.getWaiting()))
          .toString();
    }

    JsonObject toJson(Map<Long, String> users) {
      return new JsonObject()
          .with("id", job.getId())
          .with("mount", mount)
          .with("uid", uid())
          .withIf(users.containsKey(uid()), "user", users.getOrDefault(uid(), ""))
          .withIf(job.getPid() != 0, "pid", job.getPid())
          .with("kind", job.getKind())
          .withIf(!path().isEmpty(), "path", path())
          .with("age_seconds", ageSeconds())
          .with("progress", new TreeMap<>(job.getCountsMap()))
          .withIf(!job.getWaiting().isEmpty(), "waiting", job.getWaiting());
    }
  }

  @Command(name = "list", description = "List the running jobs of one mount, or of all mounts.")
  static final class ListJobsCommand implements Callable<Integer> {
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
      Map<WarmupControlClient, List<MountJob>> answers =
          WarmupCommand.queryAll(mounts, client -> client.mount().jobs());
      List<ListedJob> jobs = new ArrayList<>();
      answers.forEach(
          (client, found) ->
              found.forEach(
                  job -> jobs.add(new ListedJob(FileNameCodec.of(client.mount().root()), job))));
      jobs.sort(Comparator.comparingLong(listed -> listed.job.getStartedSeconds()));
      Map<Long, String> users = UserNames.of(jobs.stream().map(ListedJob::uid).toList());
      if (json) {
        JsonOutput.print(jobs.stream().map(job -> job.toJson(users)).toList());
      } else if (jobs.isEmpty()) {
        System.out.println("no jobs");
      } else {
        TextTable table = new TextTable("JOB", "USER", "PID", "KIND", "AGE", "PATH", "PROGRESS");
        for (ListedJob listed : jobs) {
          table.row(
              listed.job.getId(),
              users.getOrDefault(listed.uid(), Long.toString(listed.uid())),
              listed.job.getPid() == 0 ? "-" : Long.toString(listed.job.getPid()),
              listed.job.getKind(),
              DurationFormat.formatRunTime(listed.ageSeconds()),
              listed.path(),
              listed.progress());
        }
        System.out.print(table);
      }
      return answers.size() == mounts.size() ? 0 : 1;
    }
  }

  @Command(
      name = "cancel",
      description = "Cancel jobs. Their commands fail, and say who cancelled them.")
  static final class CancelJobsCommand implements Callable<Integer> {
    @Parameters(arity = "1..*", paramLabel = "JOB", description = "See 'curvefs job list'.")
    private List<String> ids = new ArrayList<>();

    @Option(names = "--mount", paramLabel = "DIR", description = "Any path in the jobs' mount.")
    private @Nullable Path directory;

    @Override
    public Integer call() {
      int exit = 0;
      for (String id : ids) {
        try {
          if (!cancel(id)) {
            throw new IOException(
                "there is no job " + id + " that you may cancel: see 'curvefs job list'");
          }
        } catch (IOException e) {
          System.err.println("curvefs: " + TerminalEscaper.escape(String.valueOf(e.getMessage())));
          exit = 1;
        }
      }
      return exit;
    }

    private boolean cancel(String id) throws IOException {
      if (id.matches("[0-9]{1,9}")) {
        int number = Integer.parseInt(id);
        return WarmupCommand.find(number, directory).mount().cancel(number);
      }
      return id.matches(TreeJobDescription.ID_PREFIX + "[0-9a-f]{1,32}")
          && WarmupCommand.queryAll(
                  WarmupCommand.mounts(directory), client -> client.mount().cancelTreeJob(id))
              .containsValue(true);
    }
  }
}
