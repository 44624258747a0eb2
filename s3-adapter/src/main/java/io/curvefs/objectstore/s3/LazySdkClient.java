package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Location;
import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLException;
import javax.net.ssl.TrustManager;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.awscore.retry.AwsRetryStrategy;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.client.config.SdkAdvancedClientOption;
import software.amazon.awssdk.http.apache5.Apache5HttpClient;
import software.amazon.awssdk.http.apache5.ProxyConfiguration;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.LegacyMd5Plugin;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.S3ClientBuilder;
import software.amazon.awssdk.services.s3.S3Configuration;
import software.amazon.awssdk.services.s3.S3Utilities;

/**
 * The SDK client for one location. Created lazily, because that takes a second of CPU time and
 * mounts need it only for AWS's own endpoints. Thread-safe.
 */
final class LazySdkClient {
  private final S3Location location;
  private final @Nullable HttpProxy proxy;
  private final CaBundle trusted;
  private final S3ConnectionLimits limits;
  private final AwsCredentialsProvider credentials;
  private final ObjectStoreMetrics metrics;

  @GuardedBy("this")
  private @Nullable S3Client client;

  @GuardedBy("this")
  private boolean closed;

  LazySdkClient(
      S3Location location,
      @Nullable HttpProxy proxy,
      CaBundle trusted,
      S3ConnectionLimits limits,
      AwsCredentialsProvider credentials,
      ObjectStoreMetrics metrics) {
    this.location = location;
    this.proxy = proxy;
    this.trusted = trusted;
    this.limits = limits;
    this.credentials = credentials;
    this.metrics = metrics;
  }

  synchronized S3Client get() {
    if (closed) {
      throw new IllegalStateException("the store is closed");
    }
    if (client == null) {
      client = open();
    }
    return client;
  }

  private S3Client open() {
    ProxyConfiguration.Builder through =
        ProxyConfiguration.builder()
            .useSystemPropertyValues(false)
            .useEnvironmentVariableValues(false);
    if (proxy != null) {
      through.endpoint(proxy.address());
      if (!proxy.user().isEmpty()) {
        through.username(proxy.user()).password(proxy.password());
      }
    }
    Map<String, List<String>> headers = new HashMap<>();
    location.options().requestHeaders().forEach((name, value) -> headers.put(name, List.of(value)));
    S3ClientBuilder builder =
        S3Client.builder()
            .region(Region.of(location.region()))
            .credentialsProvider(credentials)
            .forcePathStyle(!location.virtualHost())
            .addPlugin(LegacyMd5Plugin.create()) // some stores reject DeleteObjects without MD5
            .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
            .responseChecksumValidation(ResponseChecksumValidation.WHEN_REQUIRED)
            .overrideConfiguration(
                o ->
                    o.retryStrategy(AwsRetryStrategy.doNotRetry()) // S3CallExecutor handles retries
                        .headers(headers)
                        .addExecutionInterceptor(new SdkMetricsInterceptor(metrics))
                        .addExecutionInterceptor(new SdkResponseInterceptor())
                        .putAdvancedOption(SdkAdvancedClientOption.USER_AGENT_PREFIX, "curvefs"))
            .httpClientBuilder(
                httpClient()
                    .maxConnections(limits.concurrentReadsMax())
                    .proxyConfiguration(through.build())
                    .connectionAcquisitionTimeout(limits.totalTimeout())
                    .connectionTimeout(limits.connectTimeout())
                    .connectionMaxIdleTime(HttpConnectionPool.IDLE_MAX_AFTER_FAILURE)
                    .socketTimeout(limits.stallTimeout()));
    if (!location.endpoint().isEmpty()) {
      // The host's settings for AWS's own endpoints would make the SDK reject a custom one.
      builder
          .endpointOverride(URI.create(location.endpoint()))
          .fipsEnabled(false)
          .dualstackEnabled(false);
    }
    try {
      return builder
          .overrideConfiguration(
              builder.overrideConfiguration().toBuilder()
                  .defaultProfileFile(AwsProfileFile.readBoth())
                  .build())
          .build();
    } catch (IllegalArgumentException e) { // the SDK parses the profiles even if it needs none
      throw new IllegalArgumentException(
          "invalid AWS settings (%s): check ~/.aws/config, ~/.aws/credentials and the AWS_ variables"
              .formatted(e.getMessage()),
          e);
    }
  }

  private Apache5HttpClient.Builder httpClient() {
    Apache5HttpClient.Builder http = Apache5HttpClient.builder();
    if (!"https".equals(location.url().getScheme())
        && (proxy == null || !"https".equals(proxy.address().getScheme()))) {
      return http;
    }
    try {
      List<TrustManager> managers = trusted.trustManagers();
      return managers.isEmpty()
          ? http
          : http.tlsTrustManagersProvider(() -> managers.toArray(TrustManager[]::new));
    } catch (SSLException e) {
      // A command that opens a bucket at AWS reports this like any other invalid setting.
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  /** Returns the URL that the SDK would use for an object named x. */
  URI urlOfObject() {
    S3Utilities.Builder urls =
        S3Utilities.builder()
            .region(Region.of(location.region()))
            .s3Configuration(
                S3Configuration.builder().pathStyleAccessEnabled(!location.virtualHost()).build());
    get().serviceClientConfiguration().endpointOverride().ifPresent(urls::endpoint);
    return URI.create(
        urls.build().getUrl(r -> r.bucket(location.bucket()).key("x")).toExternalForm());
  }

  synchronized void close() {
    closed = true;
    if (client != null) {
      client.close();
    }
  }
}
