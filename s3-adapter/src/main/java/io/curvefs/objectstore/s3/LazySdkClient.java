package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.credentials.AwsProfileFile;
import io.curvefs.objectstore.s3.http.CaBundle;
import io.curvefs.objectstore.s3.http.HttpConnectionPool;
import io.curvefs.objectstore.s3.http.HttpProxy;
import java.io.IOException;
import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import javax.net.ssl.SSLException;
import javax.net.ssl.TrustManager;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.awscore.retry.AwsRetryStrategy;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.client.config.SdkAdvancedClientOption;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.http.ExecutableHttpRequest;
import software.amazon.awssdk.http.HttpExecuteRequest;
import software.amazon.awssdk.http.SdkHttpClient;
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
 * mounts need it only for AWS's own endpoints, or with {@code --s3-client sdk}. Thread-safe.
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

  @GuardedBy("this")
  private @Nullable SdkHttpClient http;

  /** The exchanges in flight. The SDK sends each on the thread that calls it. */
  private final Map<Thread, SdkExchange> exchanges = new ConcurrentHashMap<>();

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

  /** Creates the client if necessary, so that the time for that does not count for a request. */
  void start() {
    try {
      var unused = get();
    } catch (IllegalArgumentException e) { // invalid settings of this host
      throw SdkClientException.create(e.getMessage(), e);
    }
  }

  /** Runs an exchange, which the calling thread must have created. */
  <T> T run(SdkExchange exchange, S3HttpClient.ResponseHandler<T> handler) throws IOException {
    exchanges.put(Thread.currentThread(), exchange);
    try {
      return exchange.run(get(), location.bucket(), handler);
    } finally {
      exchanges.remove(Thread.currentThread());
    }
  }

  /** See {@link SdkExchange#checkTimeouts}. Must be called frequently. */
  void checkTimeouts() {
    long now = System.nanoTime();
    exchanges.values().forEach(exchange -> exchange.checkTimeouts(now, limits.stallTimeout()));
  }

  /** Lets an exchange abort its HTTP request. */
  private record ExchangeHttpClient(SdkHttpClient http, Map<Thread, SdkExchange> exchanges)
      implements SdkHttpClient {
    @Override
    public ExecutableHttpRequest prepareRequest(HttpExecuteRequest request) {
      SdkExchange exchange = exchanges.get(Thread.currentThread());
      return exchange == null ? http.prepareRequest(request) : exchange.prepare(http, request);
    }

    @Override
    public String clientName() {
      return http.clientName();
    }

    @Override
    public void close() {
      http.close();
    }
  }

  @GuardedBy("this")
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
    if (http == null) {
      http =
          new ExchangeHttpClient(
              httpClient()
                  // As with our own pool, the callers of exchanges limit their number.
                  .maxConnections(
                      location.options().usesSdk()
                          ? Integer.MAX_VALUE
                          : limits.concurrentReadsMax())
                  .proxyConfiguration(through.build())
                  .expectContinueEnabled(false)
                  .connectionAcquisitionTimeout(limits.totalTimeout())
                  .connectionTimeout(limits.connectTimeout())
                  .connectionMaxIdleTime(HttpConnectionPool.IDLE_MAX_AFTER_FAILURE)
                  .socketTimeout(limits.stallTimeout())
                  .build(),
              exchanges);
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
            // Several stores reject aws-chunked, and S3HttpClient decides on 100 Continue.
            .serviceConfiguration(
                s3 -> s3.chunkedEncodingEnabled(false).expectContinueEnabled(false))
            .httpClient(http);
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
    Apache5HttpClient.Builder apache = Apache5HttpClient.builder();
    if (!"https".equals(location.url().getScheme())
        && (proxy == null || !"https".equals(proxy.address().getScheme()))) {
      return apache;
    }
    try {
      List<TrustManager> managers = trusted.trustManagers();
      return managers.isEmpty()
          ? apache
          : apache.tlsTrustManagersProvider(() -> managers.toArray(TrustManager[]::new));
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
    exchanges.values().forEach(exchange -> exchange.abort(new IOException("the store is closed")));
    if (client != null) {
      client.close();
    }
    if (http != null) {
      http.close();
    }
  }
}
