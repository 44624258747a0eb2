package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.ErrorResponseParser;
import java.io.IOException;
import java.util.Optional;
import java.util.regex.Pattern;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.awscore.exception.AwsServiceException;

/**
 * Finds a bucket's region from the store's errors. It reads the messages of {@link
 * S3FailureClassifier}, because only those reach a command whose request a metaserver has sent.
 */
public final class RegionDetector {
  /** Accesses a bucket, and has no effect if the region is wrong. */
  public interface Probe {
    /** Returns the location that worked. */
    S3Location run(S3Location location) throws IOException;
  }

  /** Precedes the right region in a message. */
  static final String ADVICE = "use --region ";

  private static final String NAME = "([A-Za-z0-9-]{2,32})";
  private static final Pattern ADVISED = Pattern.compile(ADVICE + NAME);
  private static final Pattern EXPECTED = Pattern.compile("expecting '" + NAME + "'");
  private static final Pattern MAYBE_WRONG_REGION =
      Pattern.compile("is not in region|InvalidRegion|SignatureDoesNotMatch");

  private RegionDetector() {}

  /**
   * Probes the location. If its region is rejected, probes the one that the store names, or else
   * the alternative.
   */
  public static S3Location detect(S3Location location, String alternative, Probe probe)
      throws IOException {
    try {
      return probe.run(location);
    } catch (IOException e) {
      String message = String.valueOf(e.getMessage());
      String next = firstGroup(ADVISED, message).orElse(alternative);
      if (next.equals(location.region()) || !MAYBE_WRONG_REGION.matcher(message).find()) {
        throw e;
      }
      return probe.run(location.withRegion(next));
    }
  }

  /** Returns the region that a redirect or a rejected signature names. */
  static Optional<String> namedBy(AwsServiceException response) {
    AwsErrorDetails details = response.awsErrorDetails();
    if (details == null || response.statusCode() > 400) {
      return Optional.empty();
    }
    return Optional.ofNullable(details.sdkHttpResponse())
        .flatMap(http -> http.firstMatchingHeader(ErrorResponseParser.REGION_HEADER))
        .filter(S3Location::isRegion)
        .or(() -> firstGroup(EXPECTED, String.valueOf(details.errorMessage())));
  }

  private static Optional<String> firstGroup(Pattern pattern, String text) {
    return pattern.matcher(text).results().findFirst().map(match -> match.group(1));
  }
}
