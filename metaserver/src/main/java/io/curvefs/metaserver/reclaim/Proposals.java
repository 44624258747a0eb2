package io.curvefs.metaserver.reclaim;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.transaction.GroupPort;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.rpc.Deadline;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Proposes log entries for background tasks and waits for their outcomes. */
final class Proposals {
  private static final int SECONDS_MAX = 30;
  private static final Duration OTHERS_MAX = Duration.ofSeconds(5);

  private Proposals() {}

  static Outcome propose(DataGroup group, Leadership leadership, LogEntry.Builder entry)
      throws RefusedException {
    return await(group.id(), group.proposeNow(leadership, entry));
  }

  /** Sends requests to the leaders of several groups in parallel and waits for their responses. */
  static Map<GroupId, ParticipateReply> ask(
      GroupPort groups, Map<GroupId, ParticipateRequest> requests) throws RefusedException {
    Map<GroupId, CompletableFuture<ParticipateReply>> asked = new HashMap<>();
    requests.forEach(
        (group, request) -> asked.put(group, groups.ask(group, request, Deadline.in(OTHERS_MAX))));
    Map<GroupId, ParticipateReply> answers = new HashMap<>();
    for (Map.Entry<GroupId, CompletableFuture<ParticipateReply>> each : asked.entrySet()) {
      answers.put(each.getKey(), await(each.getKey(), each.getValue()));
    }
    return answers;
  }

  private static <T> T await(GroupId group, CompletableFuture<T> answer) throws RefusedException {
    try {
      return answer.get(SECONDS_MAX, TimeUnit.SECONDS);
    } catch (ExecutionException | TimeoutException e) {
      throw new RefusedException(
          Refusal.BUSY, "group " + group + " does not respond: " + e.getMessage());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new RefusedException(Refusal.BUSY, "the metaserver is stopping");
    }
  }
}
