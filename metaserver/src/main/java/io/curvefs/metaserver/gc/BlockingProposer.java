package io.curvefs.metaserver.gc;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Proposes log entries for background tasks and waits for their outcomes. */
public final class BlockingProposer {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);
  static final Duration REMOTE_TIMEOUT = Duration.ofSeconds(5);

  /** The number of rows per entry while applications are using the server. */
  private static final int ROWS_UNDER_LOAD = 64;

  private static final long PAUSE_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(10);

  private BlockingProposer() {}

  /** Builds the entry for a range of a task's items. */
  @FunctionalInterface
  interface EntryPart {
    LogEntry.Builder of(int from, int to);
  }

  /**
   * Proposes work on items that may be split in order. An idle server takes one entry. While
   * applications use the server, whose changes wait for each entry to be applied, the entries are
   * small and each is followed by a pause as long as it took.
   */
  static void proposeYielding(
      MetadataRaftGroup group, LeaderState leadership, int items, EntryPart part)
      throws ErrorCodeException {
    for (int from = 0; from < items; ) {
      boolean yields = items > ROWS_UNDER_LOAD && group.foreground().isPresent();
      int to = yields ? Math.min(items, from + ROWS_UNDER_LOAD) : items;
      long begun = group.scheduler().nanoTime();
      propose(group, leadership, part.of(from, to));
      if (yields) {
        group
            .scheduler()
            .pause(
                Duration.ofNanos(Math.min(group.scheduler().nanoTime() - begun, PAUSE_NANOS_MAX)));
      }
      from = to;
    }
  }

  /**
   * Returns the elements of a list whose indexes are in a range, which may extend past either end.
   */
  static <T> List<T> within(List<T> list, int from, int to) {
    int end = Math.max(0, Math.min(list.size(), to));
    return list.subList(Math.max(0, Math.min(from, end)), end);
  }

  static Outcome propose(MetadataRaftGroup group, LeaderState leadership, LogEntry.Builder entry)
      throws ErrorCodeException {
    return await(group.scheduler(), group.id(), group.proposeNow(leadership, entry));
  }

  /** Sends requests to the leaders of several groups in parallel and waits for their responses. */
  static Map<RaftGroupId, ParticipateReply> callAll(
      Scheduler scheduler, GroupLeaderClient groups, Map<RaftGroupId, ParticipateRequest> requests)
      throws ErrorCodeException {
    Map<RaftGroupId, CompletableFuture<ParticipateReply>> asked = new HashMap<>();
    requests.forEach(
        (group, request) ->
            asked.put(group, groups.send(group, request, Deadline.in(scheduler, REMOTE_TIMEOUT))));
    Map<RaftGroupId, ParticipateReply> answers = new HashMap<>();
    for (Map.Entry<RaftGroupId, CompletableFuture<ParticipateReply>> each : asked.entrySet()) {
      answers.put(each.getKey(), await(scheduler, each.getKey(), each.getValue()));
    }
    return answers;
  }

  @CanIgnoreReturnValue
  public static <T> T await(Scheduler scheduler, RaftGroupId group, CompletableFuture<T> answer)
      throws ErrorCodeException {
    try {
      return scheduler.await(answer, TIMEOUT);
    } catch (ExecutionException | TimeoutException e) {
      throw new ErrorCodeException(
          ErrorCode.BUSY, "group " + group + " does not respond: " + e.getMessage());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.BUSY, "the metaserver is stopping");
    }
  }
}
