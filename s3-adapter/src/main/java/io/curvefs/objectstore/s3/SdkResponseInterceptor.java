package io.curvefs.objectstore.s3;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.curvefs.objectstore.s3.http.ErrorResponseParser;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.Optional;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.core.interceptor.Context;
import software.amazon.awssdk.core.interceptor.ExecutionAttributes;
import software.amazon.awssdk.core.interceptor.ExecutionInterceptor;
import software.amazon.awssdk.services.s3.model.CompleteMultipartUploadRequest;
import software.amazon.awssdk.services.s3.model.GetObjectRequest;

/**
 * Receives a whole response before the SDK parses it. A store may send the status 200 at once, and
 * then blanks until it has finished. The SDK would reject blanks before the XML declaration, and
 * take an empty response for a completed upload.
 *
 * <p>The body of a successful {@link SdkExchange} goes to its handler instead, so that both clients
 * share one parser for listings.
 */
final class SdkResponseInterceptor implements ExecutionInterceptor {
  @Override
  public Optional<InputStream> modifyHttpResponseContent(
      Context.ModifyHttpResponse context, ExecutionAttributes attributes) {
    SdkExchange exchange =
        context.httpResponse().isSuccessful()
            ? attributes.getAttribute(SdkExchange.ATTRIBUTE)
            : null;
    if (exchange != null && context.request() instanceof GetObjectRequest) {
      return context.responseBody();
    }
    try (InputStream body = context.responseBody().orElseGet(InputStream::nullInputStream)) {
      byte[] received = body.readNBytes(S3HttpResponse.DOCUMENT_BYTES_MAX);
      if (exchange != null) {
        exchange.setDocument(received);
      } else if (context.httpResponse().isSuccessful()) {
        ErrorResponseParser.requireNoError(context.httpResponse().statusCode(), received);
      }
      String xml = exchange != null ? "<Result/>" : new String(received, UTF_8).strip();
      if (context.request() instanceof CompleteMultipartUploadRequest
          && context.httpResponse().isSuccessful()
          && !xml.contains("CompleteMultipartUploadResult")) {
        throw new IOException("the response has no result");
      }
      return context.responseBody().map(read -> new ByteArrayInputStream(xml.getBytes(UTF_8)));
    } catch (IOException e) {
      throw SdkClientException.create("the response is incomplete", e);
    }
  }
}
