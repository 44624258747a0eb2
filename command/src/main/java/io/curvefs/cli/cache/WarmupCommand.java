package io.curvefs.cli.cache;

import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.text.FileNameCodec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.Stack;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.IParameterPreprocessor;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

/** Parent of the commands that prefetch files into the caches. */
@Command(
    name = "warmup",
    description = {
      "Prefetch files into the cache. The target is this host's disk cache, the shared"
          + " memcached servers, or both.",
      "Jobs run in the mount process: they continue after this command exits, and"
          + " resume after a remount or a crash. Every user can warm and check the"
          + " files that they may read.",
      "'curvefs warmup PATH' is short for 'curvefs warmup add PATH', and --check or --evict"
          + " selects that command instead."
    },
    preprocessor = WarmupCommand.Shorthand.class,
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      WarmupAddCommand.class,
      WarmupListCommand.class,
      WarmupStatusCommand.class,
      WarmupCancelCommand.class,
      WarmupCheckCommand.class,
      WarmupEvictCommand.class,
      WarmupUnpinCommand.class
    })
public final class WarmupCommand {
  private WarmupCommand() {}

  /** Returns the mount that contains a path, or all mounts. */
  static List<MountControlClient> mounts(@Nullable Path directory) throws IOException {
    return directory == null
        ? MountControlClient.all()
        : List.of(MountControlClient.containing(directory.toAbsolutePath()));
  }

  /**
   * Finds a job by its number.
   *
   * @param directory any path in the job's mount; null searches all mounts on this host
   */
  static WarmupStatusPrinter find(int id, @Nullable Path directory) throws IOException {
    List<WarmupStatusPrinter> found = new ArrayList<>();
    boolean isComplete = true;
    if (directory != null) {
      WarmupControlClient handle =
          new WarmupControlClient(MountControlClient.containing(directory.toAbsolutePath()));
      handle.job(id).ifPresent(job -> found.add(new WarmupStatusPrinter(handle, job)));
    } else {
      List<MountControlClient> mounts = MountControlClient.all();
      Map<WarmupControlClient, Optional<WarmupJobStatus>> answers =
          queryAll(mounts, handle -> handle.job(id));
      answers.forEach(
          (handle, job) ->
              job.ifPresent(there -> found.add(new WarmupStatusPrinter(handle, there))));
      isComplete = answers.size() == mounts.size();
    }
    if (found.isEmpty() && !isComplete) {
      throw new IOException("no responding mount has a warmup job " + id + ": try again later");
    }
    if (found.isEmpty()) {
      throw new IOException("there is no warmup job " + id + ": 'curvefs warmup list' lists them");
    }
    if (found.size() > 1) {
      throw new IOException(
          "several mounts have a warmup job "
              + id
              + ": pass --mount DIR, such as "
              + found.get(0).mount().mount().root());
    }
    return found.get(0);
  }

  @FunctionalInterface
  interface MountQuery<T> {
    T query(WarmupControlClient mount) throws IOException;
  }

  /**
   * Queries all mounts in parallel, and skips any that does not respond within seconds.
   *
   * @return the responses in the order of the mounts; failures are printed to standard error
   */
  static <T> Map<WarmupControlClient, T> queryAll(
      List<MountControlClient> mounts, MountQuery<T> question) {
    Map<WarmupControlClient, CompletableFuture<T>> asked = new LinkedHashMap<>();
    for (MountControlClient mount : mounts) {
      WarmupControlClient handle = new WarmupControlClient(mount);
      asked.put(handle, AbandonableCallRunner.start("warmup-ask", () -> question.query(handle)));
    }
    Map<WarmupControlClient, T> answers = new LinkedHashMap<>();
    asked.forEach(
        (handle, answer) -> {
          String name = "the mount at " + handle.mount().root();
          try {
            answers.put(
                handle,
                AbandonableCallRunner.await(name, answer, AbandonableCallRunner.RESPONSE_TIMEOUT));
          } catch (IOException e) {
            System.err.println("curvefs: " + e.getMessage());
          }
        });
    return answers;
  }

  /**
   * Accepts JuiceFS's syntax, {@code warmup [--check | --evict] PATH}, by inserting the subcommand.
   * A misspelled or misplaced subcommand remains a usage error.
   */
  static final class Shorthand implements IParameterPreprocessor {
    /** The first of the command's arguments is at the top of the stack. */
    @Override
    public boolean preprocess(
        Stack<String> arguments,
        CommandSpec command,
        @Nullable ArgSpec matched,
        Map<String, Object> info) {
      if (!arguments.isEmpty() && lacksSubcommand(arguments.peek(), arguments, command)) {
        List<String> options = arguments.subList(arguments.lastIndexOf("--") + 1, arguments.size());
        arguments.push(
            options.remove("--check") ? "check" : options.remove("--evict") ? "evict" : "add");
      }
      return false;
    }

    private static boolean lacksSubcommand(
        String first, List<String> arguments, CommandSpec command) {
      Set<String> subcommands = command.subcommands().keySet();
      if (subcommands.contains(first) || command.optionsMap().containsKey(first)) {
        return false;
      }
      for (int i = 0; i < arguments.size() - 1; i++) {
        boolean isList = arguments.get(i + 1).matches("-f|--file|--filelist|--order");
        if (subcommands.contains(arguments.get(i)) && !isList && !exists(arguments.get(i))) {
          return false;
        }
      }
      return first.startsWith("-") || first.contains("/") || exists(first);
    }

    private static boolean exists(String path) {
      return !path.contains("\0")
          && Files.exists(FileNameCodec.path(path), LinkOption.NOFOLLOW_LINKS);
    }
  }
}
