package io.curvefs.objectstore.aws;

import java.io.IOException;
import javax.xml.stream.XMLStreamException;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.services.s3.model.S3Exception;

/** Turns an answer that is a refusal into the exception that the SDK would throw for it. */
final class ErrorAnswer {
  private static final int XML_BYTES_MAX = 64 << 10;

  private ErrorAnswer() {}

  /** Reads the body to its end, if it is not absurdly long. */
  static AwsServiceException of(Answer answer) throws IOException {
    AwsErrorDetails.Builder details =
        AwsErrorDetails.builder().serviceName("S3").errorMessage("HTTP " + answer.status());
    read(answer.rest(XML_BYTES_MAX), details);
    return S3Exception.builder()
        .awsErrorDetails(details.build())
        .statusCode(answer.status())
        .requestId(answer.header("x-amz-request-id"))
        .build();
  }

  /** Takes what is there: a proxy may answer in HTML, and an answer may break off. */
  private static void read(byte[] xml, AwsErrorDetails.Builder details) {
    try {
      Xml.walk(
          xml,
          (name, text) -> {
            if (name.equals("Code")) {
              details.errorCode(text.strip());
            } else if (name.equals("Message")) {
              details.errorMessage(text.strip());
            }
          });
    } catch (XMLStreamException e) {
      // What has been told before counts.
    }
  }
}
