package io.curvefs.objectstore.s3;

import static io.curvefs.objectstore.s3.http.ErrorResponseParser.code;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.credentials.AwsCredentialsException;
import io.curvefs.objectstore.s3.credentials.AwsProfileException;
import io.curvefs.objectstore.s3.http.CaBundle;
import io.curvefs.objectstore.s3.http.HttpProxy;
import java.io.IOException;
import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.nio.channels.ClosedByInterruptException;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertPathValidatorException.BasicReason;
import java.security.cert.PKIXReason;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeoutException;
import javax.net.ssl.SSLException;
import org.apache.hc.client5.http.ConnectTimeoutException;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.core.exception.AbortedException;
import software.amazon.awssdk.core.exception.ApiCallAttemptTimeoutException;
import software.amazon.awssdk.core.exception.ApiCallTimeoutException;

/** Classifies S3 failures and writes their user-facing messages, all in one place. */
final class S3FailureClassifier {
  private static final String HELD_SPACE_ADVICE =
      "; 'curvefs fs release-held' frees removed data that a backup still holds";

  /** Error codes for expired temporary credentials, which AWS returns with status 400. */
  private static final Set<String> TOKEN_CODES =
      Set.of("ExpiredToken", "InvalidToken", "TokenRefreshRequired");

  /** The error code for reading an archived object, which AWS returns with status 403. */
  private static final String ARCHIVED_CODE = "InvalidObjectState";

  /** Error codes that mean that the credentials themselves are wrong. */
  private static final Set<String> KEY_CODES =
      Set.of("InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidSecurity");

  /** Error codes that are worth a retry when they follow the status 200. */
  private static final Set<String> TRANSIENT_CODES =
      Set.of("InternalError", "SlowDown", "ServiceUnavailable");

  private static final Set<Kind> SUPPORT_CASES =
      Set.of(Kind.ACCESS_DENIED, Kind.OVERLOADED, Kind.REJECTED);

  private static final String CHECK_KEYS =
      "check --access-key/--secret-key or the AWS credential chain";

  /** Long enough for the messages of AWS, which name a role, an action, a key and a policy. */
  private static final int QUOTED_CHARS_MAX = 600;

  /**
   * Error codes with which Alibaba OSS, Tencent COS, Huawei OBS and Volcengine TOS reject
   * path-style addressing.
   */
  private static final Set<String> VIRTUAL_HOST_CODES =
      Set.of(
          "SecondLevelDomainForbidden",
          "PathStyleDomainForbidden",
          "VirtualHostDomainRequired",
          "InvalidPathAccess");

  private final S3ClientProvider clients;
  private final S3ConnectionLimits limits;

  S3FailureClassifier(S3ClientProvider clients, S3ConnectionLimits limits) {
    this.clients = clients;
    this.limits = limits;
  }

  /**
   * Converts an attempt's failure to an {@link ObjectStoreException}. If the credentials have
   * expired, the next attempt gets new ones.
   *
   * @param operation describes the operation, such as {@code reading 'key'}
   * @param cause the exception that the attempt threw
   */
  ObjectStoreException classify(String operation, Throwable cause) {
    if (cause instanceof ObjectStoreException already) {
      return already;
    }
    AwsProfileException profile = find(cause, AwsProfileException.class);
    if (profile != null) {
      return new ObjectStoreException(
          Kind.ACCESS_DENIED, String.valueOf(profile.getMessage()), cause);
    }
    DamagedBodyException damage = find(cause, DamagedBodyException.class);
    if (damage != null) {
      return new ObjectStoreException(
          Kind.CORRUPT,
          "%s from bucket '%s' at %s failed, %s: the object is damaged, or was corrupted in transit"
              .formatted(operation, location().bucket(), describeEndpoint(), damage.getMessage()),
          cause);
    }
    AwsServiceException response = find(cause, AwsServiceException.class);
    AwsCredentialsException missing =
        response == null
            ? find(cause, AwsCredentialsException.class)
            : clients.credentials().invalidateIfExpired(response).orElse(null);
    if (missing != null) {
      String message = String.valueOf(missing.getMessage());
      return missing.isOutage()
          ? new ObjectStoreException(Kind.UNREACHABLE, message, cause)
          : denied(message, CHECK_KEYS, cause);
    }
    return response != null
        ? withRequestIds(fromErrorResponse(operation, response), response)
        : fromClientError(operation, cause);
  }

  /**
   * Whether the store seems not to support DeleteObjects as the SDK sends it. Deleting individually
   * confirms this.
   */
  static boolean rejectsBatchDelete(AwsServiceException response) {
    int status = response.statusCode();
    return !isOverload(status, code(response))
        && !TOKEN_CODES.contains(code(response))
        && Set.of(400, 405, 411, 501).contains(status);
  }

  /** Whether a delete failed only because the object is missing, as on Google Cloud Storage. */
  static boolean isMissingObject(AwsServiceException response) {
    return code(response).equals("NoSuchKey");
  }

  /**
   * Whether an attempt ended without a response, because the call or the wait for a connection
   * timed out.
   */
  static boolean isCallTimeout(ObjectStoreException failure) {
    return find(failure, ApiCallTimeoutException.class) != null
        || find(failure, TimeoutException.class) != null;
  }

  /** Whether the failure is an error response from the store rather than a client-side error. */
  static boolean isErrorResponse(ObjectStoreException failure) {
    return find(failure, AwsServiceException.class) != null;
  }

  static boolean isUnknownHost(ObjectStoreException failure) {
    return find(failure, UnknownHostException.class) != null;
  }

  /** Whether this is how S3 reports a missing key to a caller that may not list the bucket. */
  static boolean isPlainDenial(ObjectStoreException failure) {
    AwsServiceException response = find(failure, AwsServiceException.class);
    return response != null && code(response).equals("AccessDenied");
  }

  /**
   * Whether the store itself has refused these keys. A proxy's page has no error code, and a wrong
   * clock fails the requests of any keys.
   */
  static boolean deniesKeys(ObjectStoreException failure) {
    AwsServiceException response = find(failure, AwsServiceException.class);
    return failure.kind() == Kind.ACCESS_DENIED
        && response != null
        && !code(response).isEmpty()
        && !code(response).equals("RequestTimeTooSkewed");
  }

  /** Whether the store has asked the client to slow down. */
  static boolean isThrottling(ObjectStoreException failure) {
    AwsServiceException response = find(failure, AwsServiceException.class);
    return response != null && isThrottling(response);
  }

  static boolean isThrottling(AwsServiceException response) {
    return response.statusCode() == 503 || response.isThrottlingException();
  }

  /** Whether the store rejects path-style addressing. */
  static boolean requiresVirtualHost(ObjectStoreException failure) {
    AwsServiceException response = find(failure, AwsServiceException.class);
    return response != null && VIRTUAL_HOST_CODES.contains(code(response));
  }

  /** Whether a version is gone, or may not be requested by its id. */
  static boolean isVersionUnavailable(AwsServiceException response) {
    return response.statusCode() == 404
        || (response.statusCode() == 403 && !code(response).equals(ARCHIVED_CODE))
        // after a move: the id has another store's syntax, names a shorter object, or is
        // unsupported
        || (response.statusCode() == 400 && code(response).startsWith("Invalid"))
        || response.statusCode() == 416
        || response.statusCode() == 501;
  }

  /** Whether no trusted CA has signed the server's certificate. A wrong clock does not count. */
  static boolean isUnknownIssuer(ObjectStoreException failure) {
    CertPathValidatorException invalid = find(failure, CertPathValidatorException.class);
    return invalid == null
        ? find(failure, CertPathBuilderException.class) != null
        : invalid.getReason() == PKIXReason.NO_TRUST_ANCHOR
            || invalid.getReason() == BasicReason.INVALID_SIGNATURE;
  }

  /** Whether a body arrived completely but was wrong. */
  static boolean isCompleteDamage(ObjectStoreException failure) {
    DamagedBodyException damage = find(failure, DamagedBodyException.class);
    return damage != null && damage.complete();
  }

  /** A store's support needs these ids, unless the response has only told an object's state. */
  private static ObjectStoreException withRequestIds(
      ObjectStoreException failure, AwsServiceException response) {
    String id = response.requestId();
    if (id == null || id.isBlank() || !SUPPORT_CASES.contains(failure.kind())) {
      return failure;
    }
    String host = response.extendedRequestId();
    String ids = oneLine(host == null || host.isBlank() ? id : id + ", host id " + host);
    return new ObjectStoreException(
        failure.kind(),
        failure.getMessage() + ObjectStoreException.REQUEST_IDS + ids + "]",
        response);
  }

  private ObjectStoreException fromErrorResponse(String operation, AwsServiceException response) {
    String code = code(response);
    int status = response.statusCode();
    if (code.equals("NoSuchBucket")) {
      return new ObjectStoreException(
          Kind.NO_SUCH_BUCKET,
          "bucket '%s' does not exist at %s: check its name and the endpoint, or create it"
              .formatted(location().bucket(), describeEndpoint()),
          response);
    }
    if (code.equals("RequestTimeTooSkewed")) {
      return new ObjectStoreException(
          Kind.ACCESS_DENIED,
          "access to bucket '%s' denied (RequestTimeTooSkewed): set the clock of this machine"
              .formatted(location().bucket()),
          response);
    }
    if (VIRTUAL_HOST_CODES.contains(code)) {
      return new ObjectStoreException(
          Kind.REJECTED,
          "%s requires virtual-hosted addressing (%s): use --addressing-style virtual"
              .formatted(describeEndpoint(), code),
          response);
    }
    if (status == 407) {
      return new ObjectStoreException(
          Kind.REJECTED,
          "%s: the proxy requires authentication: set http_proxy=http://USER:PASSWORD@HOST:PORT"
              .formatted(describeEndpoint()),
          response);
    }
    if (code.equals(ARCHIVED_CODE)) {
      return new ObjectStoreException(
          Kind.ARCHIVED,
          "%s failed: the object in bucket '%s' is archived: restore it, then read it again"
              .formatted(operation, location().bucket()),
          response);
    }
    if (status == 412) {
      return new ObjectStoreException(
          Kind.CHANGED,
          "%s failed: the object in bucket '%s' has changed"
              .formatted(operation, location().bucket()),
          response);
    }
    if (isOverQuota(status, code)) {
      return new ObjectStoreException(
          Kind.OVER_QUOTA,
          ("%s failed: bucket '%s' is over quota (%s): raise the quota in the store, or remove files"
                  + HELD_SPACE_ADVICE)
              .formatted(operation, location().bucket(), quote(response)),
          response);
    }
    if (status == 507) {
      return new ObjectStoreException(
          Kind.FULL,
          ("%s failed: %s is full (%s): add capacity to the store, or remove files"
                  + HELD_SPACE_ADVICE)
              .formatted(operation, describeEndpoint(), quote(response)),
          response);
    }
    if (code.equals("SignatureDoesNotMatch")) {
      return denied(
          quote(response),
          CHECK_KEYS + "; some stores, such as OCI, also need the bucket's --region",
          response);
    }
    if (status == 401 || KEY_CODES.contains(code) || TOKEN_CODES.contains(code)) {
      return denied(quote(response), CHECK_KEYS, response);
    }
    if (status == 403) {
      return denied(
          quote(response),
          "check the bucket's policy and the permissions of the credentials; some buckets require --requester-pays, or --sse for uploads",
          response);
    }
    if (isOverload(status, code) || response.isThrottlingException()) {
      return new ObjectStoreException(
          Kind.OVERLOADED,
          "%s failed: %s returned %s; it is overloaded or broken, try again later"
              .formatted(operation, describeEndpoint(), quote(response)),
          response);
    }
    if (code.equals("NoSuchKey")) {
      return new ObjectStoreException(
          Kind.NOT_FOUND,
          "%s failed: no such object in bucket '%s'".formatted(operation, location().bucket()),
          response);
    }
    Optional<String> regionAdvice =
        RegionDetector.namedBy(response)
            .filter(named -> !named.equals(location().region()))
            .map(RegionDetector.ADVICE::concat);
    if (regionAdvice.isPresent()
        || status / 100 == 3
        || code.equals("AuthorizationHeaderMalformed")) {
      return new ObjectStoreException(
          Kind.REJECTED,
          "bucket '%s' is not in region %s (%s): %s"
              .formatted(
                  location().bucket(),
                  location().region(),
                  quote(response),
                  regionAdvice.orElse("check --region and --endpoint")),
          response);
    }
    String advice =
        code.equals("NotImplemented")
            ? "check that the store supports the options that you chose, such as --sse"
            : "check that --endpoint is an S3 service and that the bucket's name is correct";
    return new ObjectStoreException(
        Kind.REJECTED,
        "%s was rejected by %s (%s): %s"
            .formatted(operation, describeEndpoint(), quote(response), advice),
        response);
  }

  private ObjectStoreException fromClientError(String operation, Throwable cause) {
    if (find(cause, AbortedException.class) != null
        || find(cause, InterruptedException.class) != null
        || find(cause, ClosedByInterruptException.class) != null) {
      return ObjectStoreException.interrupted(operation, cause);
    }
    CaBundle.UnusableException bundle = find(cause, CaBundle.UnusableException.class);
    if (bundle != null) {
      return new ObjectStoreException(Kind.REJECTED, String.valueOf(bundle.getMessage()), cause);
    }
    SSLException tls = find(cause, SSLException.class);
    if (tls != null) {
      return new ObjectStoreException(
          Kind.UNREACHABLE,
          "no secure connection to %s (%s): check that --endpoint is https and that this host trusts its certificate; %s"
              .formatted(describeEndpoint(), tls.getMessage(), clients.trusted().advice()),
          cause);
    }
    if (find(cause, UnknownHostException.class) != null) {
      return unreachable("its host name is unknown", cause);
    }
    if (find(cause, ConnectException.class) != null
        || find(cause, ConnectTimeoutException.class) != null
        || find(cause, NoRouteToHostException.class) != null) {
      return unreachable("no connection", cause);
    }
    if (timedOut(cause)) {
      return new ObjectStoreException(
          Kind.OVERLOADED,
          "%s failed: %s did not respond within %s s; it or the network is overloaded, try again later"
              .formatted(operation, describeEndpoint(), limits.totalTimeout().toMillis() / 1000.0),
          cause);
    }
    IOException broken = find(cause, IOException.class);
    if (broken != null) {
      return unreachable(
          "the connection keeps breaking; last error: " + firstSentence(broken.getMessage()),
          cause);
    }
    String message = String.valueOf(cause.getMessage());
    return new ObjectStoreException(
        Kind.REJECTED, "%s failed: %s".formatted(operation, firstSentence(message)), cause);
  }

  private S3Location location() {
    return clients.current().location();
  }

  /** Describes the endpoint and the proxy, if any. */
  private String describeEndpoint() {
    return location().display() + through(" through ");
  }

  private String through(String word) {
    HttpProxy proxy = clients.current().proxy();
    return proxy == null ? "" : word + "the proxy " + proxy;
  }

  private ObjectStoreException denied(String reason, String advice, Throwable cause) {
    return new ObjectStoreException(
        Kind.ACCESS_DENIED,
        "access to bucket '%s' denied (%s): %s"
            .formatted(location().bucket(), reason + through(" by "), advice),
        cause);
  }

  private ObjectStoreException unreachable(String why, Throwable cause) {
    return new ObjectStoreException(
        Kind.UNREACHABLE,
        "no S3 endpoint responds at %s (%s): check --endpoint%s"
            .formatted(
                describeEndpoint(), why, through("").isEmpty() ? "" : ", http_proxy and no_proxy"),
        cause);
  }

  private static boolean timedOut(Throwable cause) {
    return find(cause, ApiCallTimeoutException.class) != null
        || find(cause, ApiCallAttemptTimeoutException.class) != null
        || find(cause, SocketTimeoutException.class) != null
        || find(cause, TimeoutException.class) != null;
  }

  /** SDK messages can be whole paragraphs. */
  private static String firstSentence(@Nullable String message) {
    String text = String.valueOf(message).strip();
    int end = text.indexOf(". ");
    return (end < 0 ? text : text.substring(0, end)).lines().findFirst().orElse("");
  }

  /** Returns the error code and the store's own message, as one line of bounded length. */
  private static String quote(AwsServiceException response) {
    String status = "HTTP " + response.statusCode();
    String name = code(response).isEmpty() ? status : code(response);
    String message =
        response.awsErrorDetails() == null ? null : response.awsErrorDetails().errorMessage();
    boolean hasMessage = message != null && !message.isBlank() && !message.equals(status);
    return oneLine(hasMessage ? name + ": " + message : name);
  }

  private static String oneLine(String text) {
    String line = text.replaceAll("[\\s\\p{Cc}]+", " ").strip();
    if (line.length() > QUOTED_CHARS_MAX) {
      return line.substring(0, QUOTED_CHARS_MAX) + "...";
    }
    return line.endsWith(".") ? line.substring(0, line.length() - 1) : line;
  }

  /**
   * Matches {@code QuotaExceeded} (Ceph, Versity), {@code XMinioAdminBucketQuotaExceeded} and
   * {@code ObjectQuotaExceeded} (NooBaa). With a status such as 429, the quota is a rate limit.
   */
  private static boolean isOverQuota(int status, String code) {
    return code.endsWith("QuotaExceeded") && (status == 507 || !isOverload(status, code));
  }

  private static boolean isOverload(int status, String code) {
    return (status >= 500 && status != 501)
        || status == 429
        || status == 408
        || code.equals("RequestTimeout")
        || (status == 200 && TRANSIENT_CODES.contains(code));
  }

  private static <T extends Throwable> @Nullable T find(Throwable failure, Class<T> type) {
    for (Throwable t = failure; t != null; t = t.getCause()) {
      if (type.isInstance(t)) {
        return type.cast(t);
      }
    }
    return null;
  }
}
