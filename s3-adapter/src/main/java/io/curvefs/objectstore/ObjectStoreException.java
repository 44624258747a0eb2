package io.curvefs.objectstore;

import java.io.IOException;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Thrown when an {@link ObjectStore} call fails. The message names the affected resource and the
 * fix, and never contains a secret.
 */
public final class ObjectStoreException extends IOException {
  /** Starts the ids of the failed request, with which a message may end. */
  public static final String REQUEST_IDS = " [request id ";

  private static final Pattern BRACKETED_IDS =
      Pattern.compile(Pattern.quote(REQUEST_IDS) + "[^]]*]");

  /** The cause of the failure. */
  public enum Kind {
    /** No object has this key. */
    NOT_FOUND,
    /** The object is no longer the version that was requested from an import source. */
    CHANGED,
    /** The object is in an archive storage class and must be restored before it can be read. */
    ARCHIVED,
    /** The bucket does not exist. */
    NO_SUCH_BUCKET,
    /** Credentials are missing or wrong, or do not permit the operation. */
    ACCESS_DENIED,
    /** The store has no space left. */
    FULL,
    /** The quota of the bucket or of its owner is exceeded. */
    OVER_QUOTA,
    /** No connection could be established or kept, after all retries. */
    UNREACHABLE,
    /** The store returned server errors, throttled the client or timed out, after all retries. */
    OVERLOADED,
    /** The data read differs from the data written, after all retries. */
    CORRUPT,
    /** Any other rejection by the store; not retryable. */
    REJECTED
  }

  private final Kind kind;

  public ObjectStoreException(Kind kind, String message, @Nullable Throwable cause) {
    super(message, cause);
    this.kind = kind;
  }

  public ObjectStoreException(Kind kind, String message) {
    this(kind, message, null);
  }

  /**
   * Creates the exception for an interrupted call. The code that caught the interrupt must restore
   * the thread's interrupt flag.
   */
  public static ObjectStoreException interrupted(String doing, Throwable cause) {
    return new ObjectStoreException(Kind.REJECTED, "interrupted while " + doing, cause);
  }

  /** Whether a missing object can be the cause; see {@link ObjectStore#tryGet}. */
  public boolean mayBeMissing() {
    return kind == Kind.NOT_FOUND || kind == Kind.ACCESS_DENIED;
  }

  public Kind kind() {
    return kind;
  }

  /** Returns the message without request ids, so that equal failures have equal texts. */
  public String reason() {
    return withoutRequestIds(String.valueOf(getMessage()));
  }

  /** Does the same for the message of another exception, which may quote one of these. */
  public static String withoutRequestIds(String message) {
    return BRACKETED_IDS.matcher(message).replaceAll("");
  }
}
