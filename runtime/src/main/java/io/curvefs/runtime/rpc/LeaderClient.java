package io.curvefs.runtime.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.flow.ExponentialBackoff;
import io.curvefs.runtime.flow.RecentFailure;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Sends requests to the leader of a Raft group. Caches the leader, follows redirects and tries the
 * other members until the leader responds or the deadline expires. A request may be delivered more
 * than once. Thread-safe.
 */
public final class LeaderClient {
  /**
   * Timeout of one attempt. A leader that crashed without closing its connections delays a call by
   * this much, once.
   */
  public static final Duration ATTEMPT_TIMEOUT = Duration.ofSeconds(4);

  /**
   * A heartbeat without a response after this time also goes to all other members. Trying them in
   * turn could take longer than the session lasts, if those that do not lead are slow.
   */
  private static final Duration HEARTBEAT_HEDGE_DELAY = Duration.ofSeconds(2);

  private static final ExponentialBackoff BACKOFF_MILLIS = new ExponentialBackoff(3, 130);

  /** Multiplies the delay that an overloaded server asks for, as it keeps rejecting a call. */
  private static final ExponentialBackoff OVERLOAD_FACTOR = new ExponentialBackoff(1, 4);

  private final RpcTransport rpc;
  private final Function<RaftGroupId, List<HostPort>> members;
  private final Predicate<RaftGroupId> exists;
  private final ScheduledExecutorService timer;
  private final Map<RaftGroupId, HostPort> leaders = new ConcurrentHashMap<>();
  private final RecentFailure retried = new RecentFailure(() -> scheduler().nanoTime());

  /**
   * @param members returns the currently known addresses of a group's servers; may return an empty
   *     list
   * @param timer schedules retries; runs only short tasks
   */
  public LeaderClient(
      RpcTransport rpc,
      Function<RaftGroupId, List<HostPort>> members,
      ScheduledExecutorService timer) {
    this(rpc, members, group -> true, timer);
  }

  /**
   * @param exists whether a group without known members is worth waiting for. If not, its calls
   *     fail with WRONG_GROUP
   */
  public LeaderClient(
      RpcTransport rpc,
      Function<RaftGroupId, List<HostPort>> members,
      Predicate<RaftGroupId> exists,
      ScheduledExecutorService timer) {
    this.exists = exists;
    this.rpc = rpc;
    this.members = members;
    this.timer = timer;
  }

  /** Returns the scheduler of this process. */
  public Scheduler scheduler() {
    return rpc.scheduler();
  }

  /**
   * Sends a request and retries until the leader responds.
   *
   * @return the reply; fails with a {@link ErrorCodeException} that carries the leader's error, or
   *     UNREACHABLE or TIMED_OUT if no leader responded in time
   */
  public <T extends MessageLite> CompletableFuture<T> call(
      RaftGroupId group,
      RpcMethod method,
      MessageLite request,
      Class<T> replyType,
      Deadline deadline) {
    return call(group, method, request, replyType, deadline, ATTEMPT_TIMEOUT);
  }

  /**
   * Sends a request with a custom timeout per attempt.
   *
   * @param attemptTimeout the time after which a server is considered unresponsive
   */
  public <T extends MessageLite> CompletableFuture<T> call(
      RaftGroupId group,
      RpcMethod method,
      MessageLite request,
      Class<T> replyType,
      Deadline deadline,
      Duration attemptTimeout) {
    return call(group, method, request, replyType, deadline, attemptTimeout, () -> {});
  }

  /** Like the other overloads. The callback runs before each attempt is sent. */
  public <T extends MessageLite> CompletableFuture<T> call(
      RaftGroupId group,
      RpcMethod method,
      MessageLite request,
      Class<T> replyType,
      Deadline deadline,
      Duration attemptTimeout,
      Runnable beforeAttempt) {
    CompletableFuture<T> result = new CompletableFuture<>();
    RetryingCall<T> call =
        new RetryingCall<>(
            group, method, request, replyType, deadline, attemptTimeout, beforeAttempt, result);
    call.attempt();
    if (isHeartbeat(request)) {
      timer.schedule(call::hedge, HEARTBEAT_HEDGE_DELAY.toMillis(), TimeUnit.MILLISECONDS);
    }
    return result;
  }

  /** Sends a request to the coordinator; see {@link #call}. */
  public CompletableFuture<CoordinateReply> coordinate(
      CoordinateRequest.Builder request, Duration timeout) {
    return call(
        RaftGroupId.COORDINATOR,
        RpcMethod.COORDINATE,
        request.build(),
        CoordinateReply.class,
        Deadline.in(scheduler(), timeout));
  }

  private static boolean isHeartbeat(MessageLite request) {
    return request instanceof CoordinateRequest coordinate && coordinate.hasHeartbeat();
  }

  /** Whether a request is a session heartbeat or a lease poll. */
  private static boolean isRenewal(MessageLite request) {
    return isHeartbeat(request)
        || (request instanceof KeepOpenRequest poll && poll.getWaitMillis() > 0);
  }

  /** Returns up to twice the delay, so that clients that failed together do not retry together. */
  private long withJitter(long delay) {
    return delay + scheduler().random().nextLong(delay);
  }

  private final class RetryingCall<T extends MessageLite> {
    private final RaftGroupId group;
    private final RpcMethod method;
    private final MessageLite request;
    private final Class<T> replyType;
    private final Deadline deadline;
    private final Duration attemptTimeout;
    private final Runnable beforeAttempt;
    private final CompletableFuture<T> result;
    private int attempts;
    private int overloads;

    /** The server of the latest attempt. */
    private volatile @Nullable HostPort attempted;

    /**
     * The server that left the previous attempt unanswered. The next attempt prefers another
     * member.
     */
    private @Nullable HostPort unresponsive;

    /** Why the previous attempt failed; null during the first. */
    private @Nullable ErrorCodeException previous;

    RetryingCall(
        RaftGroupId group,
        RpcMethod method,
        MessageLite request,
        Class<T> replyType,
        Deadline deadline,
        Duration attemptTimeout,
        Runnable beforeAttempt,
        CompletableFuture<T> result) {
      this.group = group;
      this.method = method;
      this.request = request;
      this.replyType = replyType;
      this.deadline = deadline;
      this.attemptTimeout = attemptTimeout;
      this.beforeAttempt = beforeAttempt;
      this.result = result;
    }

    void attempt() {
      if (result.isDone()) {
        return;
      }
      HostPort leader = leaders.get(group);
      List<HostPort> known = leader == null ? members.apply(group) : List.of(leader);
      if (known.isEmpty() && !exists.test(group)) {
        result.completeExceptionally(
            new ErrorCodeException(
                ErrorCode.WRONG_GROUP, "the cluster no longer has Raft group " + group));
        return;
      }
      if (known.isEmpty()) {
        retryAfterBackoff(
            new ErrorCodeException(
                ErrorCode.UNREACHABLE, "no server of group " + group + " is known"));
        return;
      }
      HostPort target = nextMember(known);
      attempted = target;
      beforeAttempt.run();
      send(target)
          .whenComplete(
              (reply, failure) -> {
                if (failure == null) {
                  leaders.putIfAbsent(group, target);
                  result.complete(reply);
                } else {
                  failed(target, RpcErrors.unwrap(failure));
                }
              });
    }

    /** Sends the request once to each other member. Only the attempts act on failures. */
    void hedge() {
      if (result.isDone()) {
        return;
      }
      for (HostPort member : members.apply(group)) {
        if (!member.equals(attempted)) {
          rpc.call(member, method, request, replyType, deadline.left())
              .thenAccept(
                  reply -> {
                    leaders.put(group, member);
                    result.complete(reply);
                  });
        }
      }
    }

    private HostPort nextMember(List<HostPort> known) {
      HostPort next = known.get(attempts % known.size());
      return next.equals(unresponsive) ? known.get((attempts + 1) % known.size()) : next;
    }

    /**
     * Sends one attempt. A renewal is retried as early as any request, in case the leader is dead,
     * but its late reply still completes the call, in case the leader is only slow.
     */
    private CompletableFuture<T> send(HostPort target) {
      if (!isRenewal(request) || deadline.left().compareTo(attemptTimeout) <= 0) {
        return rpc.call(target, method, request, replyType, deadline.leftAtMost(attemptTimeout));
      }
      CompletableFuture<T> reply =
          rpc.call(
              target,
              method,
              request,
              replyType,
              deadline.leftAtMost(attemptTimeout.multipliedBy(2)));
      return scheduler()
          .orTimeout(reply.copy(), attemptTimeout)
          .exceptionallyCompose(
              failure -> {
                if (!(failure instanceof TimeoutException)) {
                  return reply;
                }
                reply.thenAccept(result::complete);
                return RpcErrors.failedWith(
                    ErrorCode.TIMED_OUT, "request to " + target + " timed out");
              });
    }

    private void failed(HostPort target, Throwable failure) {
      unresponsive = null;
      if (failure instanceof NotLeaderException notLeader) {
        leaders.remove(group, target);
        Optional<HostPort> hint = notLeader.leader().map(LeaderClient::address);
        if (hint.isPresent() && !hint.get().equals(target)) {
          leaders.put(group, hint.get());
          if (attempts < 2) {
            attempts++;
            attempt();
            return;
          }
        } else {
          retried.record("group " + group + " has no leader: see 'curvefs cluster'");
        }
        retryAfterBackoff(
            new ErrorCodeException(
                ErrorCode.UNREACHABLE,
                "group "
                    + group
                    + " has no leader: 'curvefs cluster' shows which metaservers are down"));
      } else if (failure instanceof ErrorCodeException refused) {
        switch (refused.errorCode()) {
          case UNREACHABLE, TIMED_OUT -> {
            unresponsive = refused.errorCode() == ErrorCode.TIMED_OUT ? target : null;
            leaders.remove(group, target);
            retried.record(
                "metaserver %s does not respond (%s): check it, and the network and firewall between it and the mount"
                    .formatted(target, refused.getMessage()));
            retryAfterBackoff(refused);
          }
          case BUSY -> {
            retried.record(
                "metaserver %s is busy (%s): see 'curvefs cluster' and 'curvefs top'"
                    .formatted(target, refused.getMessage()));
            retryAfterBackoff(refused);
          }
          default -> result.completeExceptionally(refused);
        }
      } else {
        result.completeExceptionally(failure);
      }
    }

    private void retryAfterBackoff(ErrorCodeException last) {
      attempts++;
      long pause =
          withJitter(
              last.retryAfterMillis() > 0
                  ? last.retryAfterMillis() * OVERLOAD_FACTOR.delay(overloads++)
                  : BACKOFF_MILLIS.delay(attempts));
      if (deadline.left().toMillis() <= pause) {
        result.completeExceptionally(withPreviousReason(last));
        return;
      }
      previous = last;
      timer.schedule(this::attempt, pause, TimeUnit.MILLISECONDS);
    }

    /**
     * The deadline may leave the last attempt only a moment, and its timeout must not hide why the
     * call was retried. The error code stays, because it tells whether the request may have been
     * executed.
     */
    private ErrorCodeException withPreviousReason(ErrorCodeException last) {
      if (previous == null
          || deadline.left().toMillis() > 0
          || Objects.equals(previous.getMessage(), last.getMessage())) {
        return last;
      }
      return new ErrorCodeException(
          last.errorCode(), last.getMessage() + "; previous attempt: " + previous.getMessage());
    }
  }

  /**
   * Returns a group's cached leader: a server that has responded or was named in a redirect, and
   * has not failed since.
   */
  public Optional<HostPort> cachedLeader(RaftGroupId group) {
    return Optional.ofNullable(leaders.get(group));
  }

  /** Returns why a request had to be retried lately, with the fix. */
  public Optional<String> retryCause() {
    return retried.cause();
  }

  /** Where a server listens for requests. */
  public static HostPort address(ServerInfo server) {
    return new HostPort(server.getHost(), server.getPort());
  }

  /** Returns the addresses of the servers that have a replica of a group. */
  public static List<HostPort> members(Routing known, int group) {
    List<Integer> ids =
        known.getGroupsList().stream()
            .filter(info -> info.getId() == group)
            .flatMap(info -> info.getServersList().stream())
            .toList();
    return known.getServersList().stream()
        .filter(server -> ids.contains(server.getId()))
        .map(LeaderClient::address)
        .toList();
  }
}
