package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.StatusException;
import io.curvefs.id.GroupId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Proposes log entries for background tasks and waits for their outcomes. */
final class BlockingProposer {
  private static final int TIMEOUT_SECONDS = 30;
  private static final Duration REMOTE_TIMEOUT = Duration.ofSeconds(5);

  private BlockingProposer() {}

  static Outcome propose(DataGroup group, LeaderState leadership, LogEntry.Builder entry)
      throws StatusException {
    return await(group.id(), group.proposeNow(leadership, entry));
  }

  /** Sends requests to the leaders of several groups in parallel and waits for their responses. */
  static Map<GroupId, ParticipateReply> callAll(
      GroupLeaderClient groups, Map<GroupId, ParticipateRequest> requests) throws StatusException {
    Map<GroupId, CompletableFuture<ParticipateReply>> asked = new HashMap<>();
    requests.forEach(
        (group, request) ->
            asked.put(group, groups.send(group, request, Deadline.in(REMOTE_TIMEOUT))));
    Map<GroupId, ParticipateReply> answers = new HashMap<>();
    for (Map.Entry<GroupId, CompletableFuture<ParticipateReply>> each : asked.entrySet()) {
      answers.put(each.getKey(), await(each.getKey(), each.getValue()));
    }
    return answers;
  }

  private static <T> T await(GroupId group, CompletableFuture<T> answer) throws StatusException {
    try {
      return answer.get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    } catch (ExecutionException | TimeoutException e) {
      throw new StatusException(
          ErrorCode.BUSY, "group " + group + " does not respond: " + e.getMessage());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new StatusException(ErrorCode.BUSY, "the metaserver is stopping");
    }
  }
}
