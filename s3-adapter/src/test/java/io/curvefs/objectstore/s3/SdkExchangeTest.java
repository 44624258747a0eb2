package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectStoreMetrics.Verb;
import io.curvefs.objectstore.s3.S3HttpClient.Reissue;
import io.curvefs.objectstore.s3.S3HttpClient.Request;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.hc.client5.http.impl.ConnectionShutdownException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;
import software.amazon.awssdk.http.ExecutableHttpRequest;
import software.amazon.awssdk.http.HttpExecuteRequest;
import software.amazon.awssdk.http.SdkHttpClient;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;

@Tag("extended")
class SdkExchangeTest {
  private final IOException reason = new IOException("too slow");
  private final SdkExchange exchange =
      new SdkExchange(
          new Request(
              Verb.GET, "GET", "key", Map.of(), new TreeMap<>(), List.of(), 1, Reissue.IF_SLOW),
          Duration.ofMinutes(1));

  /**
   * What Apache throws if another thread aborts a request just as it begins to use a connection.
   */
  static List<RuntimeException> failuresAfterAbort() {
    return List.of(new ConnectionShutdownException(), new NullPointerException("Connection"));
  }

  /** The reason decides whether the request is sent again. */
  @ParameterizedTest
  @MethodSource("failuresAfterAbort")
  void an_aborted_request_fails_with_the_reason_for_the_abort(RuntimeException failure) {
    SdkHttpClient aborted =
        new SdkHttpClient() {
          @Override
          public ExecutableHttpRequest prepareRequest(HttpExecuteRequest request) {
            exchange.abort(reason);
            throw failure;
          }

          @Override
          public void close() {}
        };
    try (S3Client sdk =
        S3Client.builder()
            .region(Region.US_EAST_1)
            .credentialsProvider(AnonymousCredentialsProvider.create())
            .endpointOverride(URI.create("http://127.0.0.1"))
            .httpClient(aborted)
            .build()) {
      assertThatThrownBy(() -> exchange.run(sdk, "bucket", S3HttpResponse::status))
          .isSameAs(reason);
    }
  }
}
