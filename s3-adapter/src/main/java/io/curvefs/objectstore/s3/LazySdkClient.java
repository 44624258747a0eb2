package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Location;
import java.net.URI;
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
      S3ConnectionLimits limits,
      AwsCredentialsProvider credentials,
      ObjectStoreMetrics metrics) {
    this.location = location;
    this.proxy = proxy;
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
                        .addExecutionInterceptor(new DeleteMetricsInterceptor(metrics))
                        .putAdvancedOption(SdkAdvancedClientOption.USER_AGENT_PREFIX, "curvefs"))
            .httpClientBuilder(
                Apache5HttpClient.builder()
                    .maxConnections(limits.concurrentReadsMax())
                    .proxyConfiguration(through.build())
                    .connectionAcquisitionTimeout(limits.totalTimeout())
                    .connectionTimeout(limits.connectTimeout())
                    .connectionMaxIdleTime(HttpConnectionPool.IDLE_MAX)
                    .socketTimeout(limits.stallTimeout()));
    if (!location.endpoint().isEmpty()) {
      builder.endpointOverride(URI.create(location.endpoint()));
    }
    return builder.build();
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
