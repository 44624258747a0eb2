package io.curvefs.rpc;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.RefusalMessage;
import java.io.Serial;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.RejectedExecutionException;

/** Converts errors between their wire form, exceptions and failed futures. */
public final class RefusalReply {
  private RefusalReply() {}

  /**
   * Converts a failure to its wire form. Expected errors keep their code; any other failure becomes
   * an internal error.
   */
  static RefusalMessage toMessage(Throwable failure) {
    Throwable cause = unwrap(failure);
    if (cause instanceof NotLeaderException notLeader) {
      RefusalMessage.Builder message =
          RefusalMessage.newBuilder()
              .setCode(Refusal.NOT_LEADER.code())
              .setDetail(Refusal.NOT_LEADER.text());
      notLeader.leader().ifPresent(message::setLeader);
      return message.build();
    }
    if (cause instanceof RefusedException refused) {
      return message(refused.refusal(), String.valueOf(refused.getMessage()));
    }
    if (cause instanceof RejectedExecutionException) {
      return message(Refusal.BUSY, "the metaserver is overloaded");
    }
    return message(Refusal.INTERNAL, "internal error: the metaserver's log has the cause");
  }

  private static RefusalMessage message(Refusal refusal, String detail) {
    return RefusalMessage.newBuilder().setCode(refusal.code()).setDetail(detail).build();
  }

  static Exception toException(RefusalMessage message) {
    Refusal refusal = Refusal.ofCode(message.getCode());
    if (refusal == Refusal.NOT_LEADER) {
      return new NotLeaderException(message.hasLeader() ? message.getLeader() : null);
    }
    return new RefusedException(refusal, message.getDetail());
  }

  /**
   * Returns a failed future whose failure is already wrapped, without a stack trace. Dependent
   * stages pass it on unchanged. They would wrap any other failure themselves, and that wrapper's
   * stack trace costs more than most requests.
   */
  public static <T> CompletableFuture<T> failed(Throwable failure) {
    return CompletableFuture.failedFuture(new Wrapped(failure));
  }

  /** Returns a future that has failed with the given error code. */
  public static <T> CompletableFuture<T> refused(Refusal refusal, String detail) {
    return CompletableFuture.failedFuture(new RefusedException(refusal, detail));
  }

  private static final class Wrapped extends CompletionException {
    @Serial private static final long serialVersionUID = 1;

    Wrapped(Throwable cause) {
      super(cause);
    }

    @Override
    @SuppressWarnings("UnsynchronizedOverridesSynchronized") // does nothing at all
    public Throwable fillInStackTrace() {
      return this;
    }
  }

  /** Whether a future's failure has the given error code. */
  public static boolean is(Throwable failure, Refusal refusal) {
    return unwrap(failure) instanceof RefusedException refused && refused.refusal() == refusal;
  }

  /** Whether a future's failure is due to a missing or invalid token. */
  public static boolean isOfToken(Throwable failure) {
    return is(failure, Refusal.NO_TOKEN) || is(failure, Refusal.BAD_TOKEN);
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
}
