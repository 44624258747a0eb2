package io.curvefs.metaserver.service;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ErrorReply;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.SharedPollPart;
import io.curvefs.proto.SharedPollResult;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One request that carries a session's lease polls for several groups. Each part runs as a request
 * of its own would, with the file system and session for which the whole was authorized.
 * Thread-safe.
 *
 * <p>The response is sent as soon as one part has a recall, a notice, an error or a request for a
 * report. Otherwise it follows the last part, but at most {@link #STRAGGLER_WAIT} after the first.
 * The parts that it omits are abandoned, which to their groups is the same as a lost response.
 */
public final class SharedPoll {
  private static final Logger log = LoggerFactory.getLogger(SharedPoll.class);

  static final int PARTS_MAX = 1024;

  /** Short, because a group whose part has ended cannot deliver a recall. */
  static final Duration STRAGGLER_WAIT = Duration.ofMillis(20);

  /** Runs one part. Concurrent: yes. Must not block. */
  @FunctionalInterface
  public interface PartHandler {
    CompletableFuture<KeepOpenReply> handle(KeepOpenRequest part, BooleanSupplier isAbandoned);
  }

  private final Scheduler scheduler;
  private final int parts;
  private final CompletableFuture<Boolean> ended = new CompletableFuture<>();

  @GuardedBy("this")
  private final KeepOpenReply.Builder response = KeepOpenReply.newBuilder();

  private SharedPoll(Scheduler scheduler, int parts) {
    this.scheduler = scheduler;
    this.parts = parts;
  }

  /** Handles a request that has at least one part. */
  public static CompletableFuture<KeepOpenReply> handle(
      Scheduler scheduler, KeepOpenRequest request, PartHandler handler) {
    if (request.getPartsCount() > PARTS_MAX) {
      return RpcErrors.failedWith(
          ErrorCode.BAD_REQUEST, "expected at most " + PARTS_MAX + " groups in a poll");
    }
    SharedPoll poll = new SharedPoll(scheduler, request.getPartsCount());
    for (SharedPollPart part : request.getPartsList()) {
      KeepOpenRequest.Builder single =
          KeepOpenRequest.newBuilder()
              .setTarget(request.getTarget().toBuilder().setGroup(part.getGroup()))
              .setTerm(part.getTerm())
              .setWaitMillis(request.getWaitMillis());
      if (part.hasReceivedReads()) {
        single.setReceivedReads(part.getReceivedReads());
      }
      handler
          .handle(single.build(), poll.ended::isDone)
          .whenComplete((reply, failure) -> poll.add(result(part.getGroup(), reply, failure)));
    }
    return poll.ended.thenApply(done -> poll.response());
  }

  private static SharedPollResult result(
      int group, KeepOpenReply reply, @Nullable Throwable failure) {
    SharedPollResult.Builder result = SharedPollResult.newBuilder().setGroup(group);
    if (failure == null) {
      return result.setReply(reply).build();
    }
    ErrorReply error = RpcErrors.toMessage(failure);
    Throwable cause = RpcErrors.unwrap(failure);
    if (error.getCode() == ErrorCode.INTERNAL.code() && !(cause instanceof ErrorCodeException)) {
      log.error("a poll of group {} failed", group, cause);
    }
    return result.setError(error).build();
  }

  private void add(SharedPollResult result) {
    int count;
    synchronized (this) {
      count = response.addResults(result).getResultsCount();
    }
    KeepOpenReply reply = result.getReply();
    if (count == parts
        || result.hasError()
        || reply.getRecalledCount() > 0
        || reply.getNoticesCount() > 0
        || reply.getSendFullList()) {
      ended.complete(true);
    } else if (count == 1) {
      scheduler.completeOnTimeout(ended, true, STRAGGLER_WAIT);
    }
  }

  private synchronized KeepOpenReply response() {
    return response.build();
  }
}
