package io.curvefs.objectstore.s3.http;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.xml.stream.XMLStreamException;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.http.SdkHttpResponse;
import software.amazon.awssdk.services.s3.model.S3Exception;

/** Converts an error response into the exception that the SDK would throw for it. */
public final class ErrorResponseParser {
  private static final int XML_BYTES_MAX = 64 << 10;

  /** The blanks, XML declaration and comments before a root element named Error. */
  private static final Pattern ERROR_PROLOG =
      Pattern.compile("[^<]*+(?:<[?!][^<]*+){0,8}(?=<Error\\b)");

  public static final String REGION_HEADER = "x-amz-bucket-region";

  private ErrorResponseParser() {}

  /**
   * Throws the error in the body of a successful response, if there is one. A store may send the
   * status before it knows the result.
   */
  public static void requireNoError(int status, byte[] body) {
    Matcher prolog = ERROR_PROLOG.matcher(new String(body, StandardCharsets.ISO_8859_1));
    if (prolog.lookingAt()) {
      AwsErrorDetails.Builder details = AwsErrorDetails.builder().serviceName("S3");
      AwsServiceException.Builder error = S3Exception.builder().statusCode(status);
      throw read(Arrays.copyOfRange(body, prolog.end(), body.length), error, details);
    }
  }

  /** Builds the exception, reading the body to its end unless it exceeds the size limit. */
  public static AwsServiceException of(S3HttpResponse response) throws IOException {
    AwsErrorDetails.Builder details =
        AwsErrorDetails.builder().serviceName("S3").errorMessage("HTTP " + response.status());
    String region = response.header(REGION_HEADER);
    if (region != null) {
      details.sdkHttpResponse(
          SdkHttpResponse.builder()
              .statusCode(response.status())
              .putHeader(REGION_HEADER, region)
              .build());
    }
    AwsServiceException.Builder error =
        S3Exception.builder()
            .statusCode(response.status())
            .requestId(response.header("x-amz-request-id"))
            .extendedRequestId(response.header("x-amz-id-2"));
    return read(response.readRemaining(XML_BYTES_MAX), error, details);
  }

  /**
   * Parses on a best-effort basis: a proxy may respond in HTML, and a response may be truncated.
   */
  private static AwsServiceException read(
      byte[] xml, AwsServiceException.Builder error, AwsErrorDetails.Builder details) {
    try {
      S3XmlParser.walk(
          xml,
          (name, text) -> {
            if (name.equals("Code")) {
              details.errorCode(text.strip());
            } else if (name.equals("Message")) {
              details.errorMessage(text.strip());
            } else if (name.equals("RequestId")) {
              error.requestId(text.strip());
            } else if (name.equals("HostId")) {
              error.extendedRequestId(text.strip());
            }
          });
    } catch (XMLStreamException e) {
      // Keep the fields that were parsed before the error.
    }
    return error.awsErrorDetails(details.build()).build();
  }

  public static String code(AwsServiceException response) {
    String code =
        response.awsErrorDetails() == null ? null : response.awsErrorDetails().errorCode();
    return code == null ? "" : code;
  }

  /**
   * Whether the store has rejected temporary credentials as expired.
   *
   * @param isPastExpiry decides for the response to a HEAD, which has no error code
   */
  public static boolean isExpiredToken(AwsServiceException response, boolean isPastExpiry) {
    return code(response).isEmpty()
        ? isPastExpiry && response.statusCode() == 400
        : Set.of("ExpiredToken", "TokenRefreshRequired").contains(code(response));
  }
}
