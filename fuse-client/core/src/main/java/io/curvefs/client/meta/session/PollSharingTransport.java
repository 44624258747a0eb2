package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.MessageLite;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.SharedPollPart;
import io.curvefs.proto.SharedPollResult;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * Combines the lease polls of idle groups into one <i>shared poll</i> for each server, and likewise
 * the empty reports of a mount without leases. Thread-safe.
 *
 * <p>Invariant: a call gets the response or error of its own group, to a copy of its request that
 * was sent after the call began, and differs at most by a shorter wait. The lease protocol, and the
 * redirects, retries and timeouts of each group, therefore work as without this class.
 *
 * <p>A group is <i>idle</i> if its last request had nothing to report, and the response nothing to
 * recall. Other groups poll alone, because a recall ends a shared poll for all its parts. All polls
 * end at a common tick, so that the next ones can leave together.
 */
final class PollSharingTransport implements RpcTransport {
  private static final Duration TICK = Duration.ofSeconds(2);

  /**
   * How long a poll waits for those of its server's other idle groups. Short, because its group
   * cannot deliver a recall meanwhile.
   */
  private static final long GATHER_MILLIS_MAX = 20;

  private final RpcTransport rpc;
  private final Scheduler scheduler;
  private final ScheduledExecutorService timer;

  /** Differs between mounts, so that their polls do not arrive together. */
  private final long firstTickNanos;

  @GuardedBy("this")
  private final Map<Sender, IdleGroup> idle = new HashMap<>();

  @GuardedBy("this")
  private final Map<Destination, List<Poll>> gathered = new HashMap<>();

  /** The sequence of a group's lease polls, or that of its reports. */
  private record Sender(int group, boolean isLeasePoll) {}

  /**
   * What the parts of a shared poll have in common.
   *
   * @param target without a group
   */
  private record Destination(HostPort server, Target target, boolean isLeasePoll) {}

  private record IdleGroup(Destination destination, int waitMillisMax) {}

  /**
   * One call.
   *
   * @param due when the server should respond, even without a recall
   */
  private record Poll(
      Destination destination,
      KeepOpenRequest request,
      Deadline due,
      Deadline timeout,
      CompletableFuture<KeepOpenReply> response) {
    int group() {
      return request.getTarget().getGroup();
    }

    Sender sender() {
      return new Sender(group(), destination.isLeasePoll);
    }

    int waitMillis() {
      return destination.isLeasePoll ? (int) Math.max(0, due.left().toMillis()) + 1 : 0;
    }

    /** Whether a {@link SharedPollPart} can stand for the request. */
    boolean isEmpty() {
      return request.toBuilder()
          .clearTarget()
          .clearTerm()
          .clearWaitMillis()
          .clearReceivedReads()
          .build()
          .equals(KeepOpenRequest.getDefaultInstance());
    }
  }

  /**
   * @param timer must run only short tasks
   */
  PollSharingTransport(RpcTransport rpc, ScheduledExecutorService timer) {
    this.rpc = rpc;
    this.scheduler = rpc.scheduler();
    this.timer = timer;
    this.firstTickNanos = scheduler.nanoTime();
  }

  @Override
  public Scheduler scheduler() {
    return scheduler;
  }

  @Override
  public <T extends MessageLite> CompletableFuture<T> call(
      HostPort address,
      RpcMethod method,
      MessageLite request,
      Class<T> replyType,
      Duration timeout) {
    return request instanceof KeepOpenRequest keep
        ? call(address, keep, timeout).thenApply(replyType::cast)
        : rpc.call(address, method, request, replyType, timeout);
  }

  private CompletableFuture<KeepOpenReply> call(
      HostPort server, KeepOpenRequest request, Duration timeout) {
    Target target = request.getTarget();
    Destination destination =
        new Destination(
            server, target.toBuilder().clearGroup().build(), request.getWaitMillis() > 0);
    IdleGroup known;
    synchronized (this) {
      known = idle.get(new Sender(target.getGroup(), destination.isLeasePoll));
    }
    Poll poll =
        new Poll(
            destination,
            request,
            due(
                Math.min(
                    request.getWaitMillis(),
                    known == null ? Integer.MAX_VALUE : known.waitMillisMax)),
            Deadline.in(scheduler, timeout),
            new CompletableFuture<>());
    if (known != null && known.destination.equals(destination) && poll.isEmpty()) {
      gather(poll);
    } else {
      markBusy(poll);
      sendAlone(poll);
    }
    return poll.response;
  }

  /** Returns the next tick, unless the given wait ends earlier. */
  private Deadline due(int waitMillis) {
    long toTick = TICK.toNanos() - (scheduler.nanoTime() - firstTickNanos) % TICK.toNanos();
    long nanos = Math.min(toTick, TimeUnit.MILLISECONDS.toNanos(waitMillis));
    return Deadline.in(scheduler, Duration.ofNanos(nanos));
  }

  private void gather(Poll poll) {
    List<Poll> polls;
    boolean isFirst;
    synchronized (this) {
      polls = gathered.computeIfAbsent(poll.destination, absent -> new ArrayList<>());
      isFirst = polls.isEmpty();
      polls.add(poll);
    }
    if (!sendIfComplete(poll.destination) && isFirst) {
      try {
        timer.schedule(
            () -> sendGathered(poll.destination, polls), GATHER_MILLIS_MAX, TimeUnit.MILLISECONDS);
      } catch (RejectedExecutionException e) { // closed
        sendGathered(poll.destination, polls);
      }
    }
  }

  /** Sends the gathered polls if no idle group is missing, and returns whether none is left. */
  @CanIgnoreReturnValue
  private boolean sendIfComplete(Destination destination) {
    List<Poll> polls;
    synchronized (this) {
      polls = gathered.get(destination);
      if (polls == null) {
        return true;
      }
      if (polls.size()
          < idle.values().stream().filter(group -> group.destination.equals(destination)).count()) {
        return false;
      }
    }
    sendGathered(destination, polls);
    return true;
  }

  private void sendGathered(Destination destination, List<Poll> polls) {
    boolean isUnsent;
    synchronized (this) {
      isUnsent = gathered.remove(destination, polls);
    }
    if (isUnsent) {
      send(polls);
    }
  }

  private void send(List<Poll> polls) {
    if (polls.size() <= 1) {
      polls.forEach(this::sendAlone);
      return;
    }
    Destination destination = polls.get(0).destination;
    KeepOpenRequest.Builder request =
        KeepOpenRequest.newBuilder()
            .setTarget(destination.target)
            .setWaitMillis(polls.stream().mapToInt(Poll::waitMillis).min().orElseThrow());
    for (Poll poll : polls) {
      SharedPollPart.Builder part =
          request.addPartsBuilder().setGroup(poll.group()).setTerm(poll.request.getTerm());
      if (poll.request.hasReceivedReads()) {
        part.setReceivedReads(poll.request.getReceivedReads());
      }
    }
    Duration timeout =
        polls.stream()
            .map(poll -> poll.timeout.left())
            .min(Comparator.naturalOrder())
            .orElseThrow();
    transmit(destination, request, timeout)
        .whenComplete(
            (reply, failure) -> {
              if (failure == null) {
                distribute(polls, reply);
              } else {
                polls.forEach(poll -> fail(poll, failure));
              }
            });
  }

  /**
   * Completes the calls that a response covers, and sends the others again. Those that are due go
   * alone, so that neither a slow group nor recalls in other groups can keep a lease from renewal.
   */
  private void distribute(List<Poll> polls, KeepOpenReply reply) {
    Map<Integer, SharedPollResult> results = new HashMap<>();
    reply.getResultsList().forEach(result -> results.put(result.getGroup(), result));
    List<Poll> waiting = new ArrayList<>();
    for (Poll poll : polls) {
      SharedPollResult result = results.get(poll.group());
      if (result == null && poll.due.hasPassed()) {
        markBusy(poll);
        sendAlone(poll);
      } else if (result == null) {
        waiting.add(poll);
      } else if (result.hasError()) {
        fail(poll, RpcErrors.toException(result.getError()));
      } else {
        complete(poll, result.getReply());
      }
    }
    send(waiting);
  }

  private void sendAlone(Poll poll) {
    int waitMillis = Math.min(poll.waitMillis(), poll.request.getWaitMillis());
    transmit(
            poll.destination,
            poll.request.toBuilder().setWaitMillis(waitMillis),
            poll.timeout.left())
        .whenComplete(
            (reply, failure) -> {
              if (failure == null) {
                complete(poll, reply);
              } else {
                fail(poll, failure);
              }
            });
  }

  private CompletableFuture<KeepOpenReply> transmit(
      Destination destination, KeepOpenRequest.Builder request, Duration timeout) {
    try {
      return rpc.call(
          destination.server, RpcMethod.KEEP_OPEN, request.build(), KeepOpenReply.class, timeout);
    } catch (IllegalStateException e) { // closed; the caller may be on another thread
      return CompletableFuture.failedFuture(e);
    }
  }

  private void complete(Poll poll, KeepOpenReply reply) {
    if (reply.getSharedWaitMillis() > 0
        && poll.isEmpty()
        && reply.getRecalledCount() == 0
        && reply.getNoticesCount() == 0
        && !reply.getSendFullList()
        && (reply.getLeaseMillis() > 0) == poll.destination.isLeasePoll) {
      synchronized (this) {
        idle.put(poll.sender(), new IdleGroup(poll.destination, reply.getSharedWaitMillis()));
      }
    } else {
      markBusy(poll);
    }
    poll.response.complete(reply);
  }

  private void fail(Poll poll, Throwable failure) {
    markBusy(poll);
    poll.response.completeExceptionally(failure);
  }

  /** Makes the group's next request go alone, and stops others from waiting for it. */
  private void markBusy(Poll poll) {
    IdleGroup before;
    synchronized (this) {
      before = idle.remove(poll.sender());
    }
    if (before != null) {
      sendIfComplete(before.destination);
    }
  }

  @Override
  public void close() {
    rpc.close();
  }
}
