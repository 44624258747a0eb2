package io.curvefs.objectstore.s3.credentials;

import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.s3.http.ErrorResponseParser;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.core.exception.SdkClientException;

/** Resolves the current credentials for each request. Thread-safe. */
public final class CurrentCredentialsProvider implements AwsCredentialsProvider, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(CurrentCredentialsProvider.class);

  private final Supplier<S3Credentials> configured;
  private final InstantSource clock;
  private final Map<S3Credentials, AwsCredentialCache> caches = new ConcurrentHashMap<>();
  private final AtomicBoolean isRefreshing = new AtomicBoolean();
  private volatile boolean hasWarned;

  public CurrentCredentialsProvider(Supplier<S3Credentials> configured) {
    this(configured, InstantSource.system());
  }

  public CurrentCredentialsProvider(Supplier<S3Credentials> configured, InstantSource clock) {
    this.configured = configured;
    this.clock = clock;
  }

  @Override
  public AwsCredentials resolveCredentials() {
    S3Credentials wanted = configured.get();
    if (wanted instanceof S3Credentials.StaticKeys keys) {
      return AwsBasicCredentials.create(keys.accessKey(), keys.secretKey());
    }
    if (wanted instanceof S3Credentials.Anonymous) {
      return AnonymousCredentialsProvider.create().resolveCredentials();
    }
    String profile = wanted instanceof S3Credentials.Profile named ? named.name() : null;
    try {
      return caches.computeIfAbsent(wanted, unused -> new AwsCredentialCache(profile, clock)).get();
    } catch (AwsProfileException | AwsCredentialsException e) {
      // callers take other exceptions than the SDK's for bugs
      throw SdkClientException.create(e.getMessage(), e);
    }
  }

  /**
   * Starts a refresh of the credentials in use, unless one is running. Must be called regularly.
   */
  public void refreshOn(Executor threads) {
    if (!caches.isEmpty() && isRefreshing.compareAndSet(false, true)) {
      try {
        threads.execute(this::refresh);
      } catch (RejectedExecutionException | OutOfMemoryError e) {
        isRefreshing.set(false); // the store is closed, or the host's thread limit is reached
      }
    }
  }

  private void refresh() {
    try {
      current().ifPresent(AwsCredentialCache::refresh);
      hasWarned = false;
    } catch (RuntimeException e) {
      if (!hasWarned) {
        log.warn("cannot refresh the AWS credentials, retrying: {}", e.getMessage());
      }
      hasWarned = true;
    } finally {
      isRefreshing.set(false);
    }
  }

  /**
   * Invalidates renewable credentials if the store has rejected them as expired.
   *
   * @return the outage that this amounts to; empty for any other response
   */
  public Optional<AwsCredentialsException> invalidateIfExpired(AwsServiceException response) {
    Optional<AwsCredentialCache> cache = current();
    Optional<Instant> expiry = cache.flatMap(AwsCredentialCache::expiry);
    if (expiry.isEmpty()
        || !ErrorResponseParser.isExpiredToken(response, clock.instant().isAfter(expiry.get()))) {
      return Optional.empty();
    }
    AwsCredentialsException outage =
        new AwsCredentialsException(
            "the AWS credentials have expired: check that the credential provider renews them",
            true);
    cache.orElseThrow().invalidate(outage);
    return Optional.of(outage);
  }

  private Optional<AwsCredentialCache> current() {
    return Optional.ofNullable(caches.get(configured.get()));
  }

  @Override
  public void close() {
    caches.values().forEach(AwsCredentialCache::close);
  }
}
