package io.curvefs.runtime.rpc;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.ErrorReply;
import io.curvefs.runtime.time.QueueFullException;
import java.io.Serial;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.RejectedExecutionException;

/** Converts errors between their wire form, exceptions and failed futures. */
public final class RpcErrors {
  private static final int RETRY_AFTER_MILLIS = 250;

  /** The full queue of a thread pool holds seconds of work. */
  private static final int QUEUE_FULL_RETRY_AFTER_MILLIS = 1000;

  private RpcErrors() {}

  /** Returns the error for a request that this server has no capacity to start. */
  public static ErrorCodeException overloaded() {
    return overloaded(RETRY_AFTER_MILLIS);
  }

  private static ErrorCodeException overloaded(int retryAfterMillis) {
    return new ErrorCodeException(ErrorCode.BUSY, "the metaserver is overloaded", retryAfterMillis);
  }

  /**
   * Converts a failure to its wire form. Expected errors keep their code; any other failure becomes
   * an internal error.
   */
  public static ErrorReply toMessage(Throwable failure) {
    Throwable cause = unwrap(failure);
    if (cause instanceof NotLeaderException notLeader) {
      ErrorReply.Builder message =
          ErrorReply.newBuilder()
              .setCode(ErrorCode.NOT_LEADER.code())
              .setDetail(ErrorCode.NOT_LEADER.text());
      notLeader.leader().ifPresent(message::setLeader);
      return message.build();
    }
    if (cause instanceof ErrorCodeException refused) {
      return message(refused.errorCode(), String.valueOf(refused.getMessage()))
          .setRetryAfterMillis(refused.retryAfterMillis())
          .build();
    }
    if (cause instanceof RejectedExecutionException) {
      return toMessage(
          overloaded(
              cause instanceof QueueFullException
                  ? QUEUE_FULL_RETRY_AFTER_MILLIS
                  : RETRY_AFTER_MILLIS));
    }
    return message(ErrorCode.INTERNAL, "internal error: the metaserver's log has the cause")
        .build();
  }

  private static ErrorReply.Builder message(ErrorCode refusal, String detail) {
    return ErrorReply.newBuilder().setCode(refusal.code()).setDetail(detail);
  }

  /** Converts an error from its wire form. */
  public static Exception toException(ErrorReply message) {
    ErrorCode refusal = ErrorCode.ofCode(message.getCode());
    if (refusal == ErrorCode.NOT_LEADER) {
      return new NotLeaderException(message.hasLeader() ? message.getLeader() : null);
    }
    return new ErrorCodeException(refusal, message.getDetail(), message.getRetryAfterMillis());
  }

  /**
   * Returns a failed future whose failure is already wrapped, without a stack trace. Dependent
   * stages pass it on unchanged. They would wrap any other failure themselves, and that wrapper's
   * stack trace costs more than most requests.
   */
  public static <T> CompletableFuture<T> failed(Throwable failure) {
    return CompletableFuture.failedFuture(wrap(failure));
  }

  /** Wraps a failure as {@link #failed} does. */
  public static CompletionException wrap(Throwable failure) {
    return new StacklessCompletionException(failure);
  }

  public static <T> CompletableFuture<T> failedWith(ErrorCode refusal, String detail) {
    return CompletableFuture.failedFuture(new ErrorCodeException(refusal, detail));
  }

  private static final class StacklessCompletionException extends CompletionException {
    @Serial private static final long serialVersionUID = 1;

    StacklessCompletionException(Throwable cause) {
      super(cause);
    }

    @Override
    @SuppressWarnings("UnsynchronizedOverridesSynchronized") // does nothing at all
    public Throwable fillInStackTrace() {
      return this;
    }
  }

  /** Whether a future's failure has the given error code. */
  public static boolean hasCode(Throwable failure, ErrorCode refusal) {
    return unwrap(failure) instanceof ErrorCodeException refused && refused.errorCode() == refusal;
  }

  /** Whether a future's failure is due to a missing or invalid token. */
  public static boolean isAuthFailure(Throwable failure) {
    return hasCode(failure, ErrorCode.NO_TOKEN) || hasCode(failure, ErrorCode.BAD_TOKEN);
  }

  /** Returns the cause of a failure without the wrapper exceptions of futures. */
  public static Throwable unwrap(Throwable failure) {
    Throwable cause = failure;
    while ((cause instanceof CompletionException || cause instanceof ExecutionException)
        && cause.getCause() != null) {
      cause = cause.getCause();
    }
    return cause;
  }

  /** Whether the server was busy or did not respond, so that a later attempt may succeed. */
  public static boolean isTransient(Throwable failure) {
    return hasCode(failure, ErrorCode.BUSY)
        || hasCode(failure, ErrorCode.TIMED_OUT)
        || hasCode(failure, ErrorCode.UNREACHABLE);
  }

  /** Returns the error of a request to a Raft group that a split has replaced. */
  public static ErrorCodeException retired(RaftGroupId group) {
    return new ErrorCodeException(
        ErrorCode.WRONG_GROUP, "Raft group " + group + " has been split meanwhile: try again");
  }
}
