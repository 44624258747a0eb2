package io.curvefs.objectstore.s3.credentials;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.core.exception.AbortedException;

/**
 * The credentials of one profile, or of the chain. Those with an expiry time are refreshed halfway
 * to it, so requests do not notice a shorter outage of their source. Only the store decides that
 * they have expired: our clock may be wrong, and AWS extends an instance role's credentials during
 * its own outages. Thread-safe.
 */
final class AwsCredentialCache implements AutoCloseable {
  /** From this long before the expiry, requests ask the source themselves. */
  private static final Duration EXPIRY_MARGIN = Duration.ofMinutes(1);

  /** Requests share a failure for this long, so that their retries do not flood the source. */
  private static final Duration RETRY_INTERVAL = Duration.ofSeconds(1);

  private record Entry(AwsCredentials credentials, Instant refreshAt, Instant staleAt) {}

  private record Outage(AwsCredentialsException failure, Instant seenAt) {}

  private final @Nullable String profile;
  private final InstantSource clock;
  private final ReentrantLock fetching = new ReentrantLock();
  private volatile @Nullable Entry last;

  /** Written under the lock. Replaced to bypass the SDK's cache, and to find new logins. */
  private volatile @Nullable AwsCredentialLookup lookup;

  @GuardedBy("this")
  private @Nullable Outage outage;

  AwsCredentialCache(@Nullable String profile, InstantSource clock) {
    this.profile = profile;
    this.clock = clock;
  }

  /** Returns the credentials for a request. Fails like {@link AwsCredentialLookup#resolve}. */
  AwsCredentials get() {
    Entry known = last;
    return known != null && clock.instant().isBefore(known.staleAt) ? known.credentials : load();
  }

  /** Renews the credentials if that is due, or if their profile has changed. May block. */
  void refresh() {
    Entry known = last;
    if (known == null) {
      return;
    }
    if (clock.instant().isAfter(known.refreshAt)) {
      discard(lookup, null);
    }
    load();
  }

  /** Returns the expiry time of the latest credentials, if their source has given one. */
  Optional<Instant> expiry() {
    return Optional.ofNullable(last).flatMap(known -> known.credentials.expirationTime());
  }

  /** Makes requests wait for new credentials, because the store has rejected these. */
  void invalidate(AwsCredentialsException reason) {
    discard(lookup, reason);
    Entry known = last;
    if (known != null) {
      last = new Entry(known.credentials, Instant.MIN, Instant.MIN);
    }
  }

  /** Requests wait for one fetch: if it is slow, the SDK would start another for each of them. */
  private AwsCredentials load() {
    Entry known = last;
    if (known != null && known.credentials.expirationTime().isEmpty()) {
      return fetch(); // every request asks for long-term keys, which the SDK has cached
    }
    try {
      fetching.lockInterruptibly();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw AbortedException.create("interrupted while waiting for credentials", e);
    }
    try {
      return fetch();
    } finally {
      fetching.unlock();
    }
  }

  private AwsCredentials fetch() {
    AwsCredentialLookup used = lookup;
    if (used == null) {
      used = open();
    }
    try {
      AwsCredentials found = used.resolve();
      remember(found);
      return found;
    } catch (AwsCredentialsException | AwsProfileException e) {
      discard(used, e);
      throw firstFailureOr(e);
    }
  }

  /** Later users of a lookup may have failed only because the first failure has closed it. */
  private synchronized RuntimeException firstFailureOr(RuntimeException failure) {
    return outage == null ? failure : outage.failure;
  }

  private void remember(AwsCredentials found) {
    Entry known = last;
    Instant now = clock.instant();
    if (known == null || !known.credentials.equals(found) || now.isAfter(known.refreshAt)) {
      last =
          found
              .expirationTime()
              .map(
                  end ->
                      new Entry(
                          found,
                          now.plusSeconds((end.getEpochSecond() - now.getEpochSecond()) / 2),
                          end.minus(EXPIRY_MARGIN)))
              .orElseGet(() -> new Entry(found, Instant.MAX, Instant.MIN));
    }
  }

  private synchronized AwsCredentialLookup open() {
    if (lookup == null) {
      if (outage != null
          && Duration.between(outage.seenAt, clock.instant()).abs().compareTo(RETRY_INTERVAL) < 0) {
        throw outage.failure;
      }
      lookup = new AwsCredentialLookup(profile);
    }
    return lookup;
  }

  /** Closes a lookup, unless it has been replaced. Requests that still use it may fail. */
  private synchronized void discard(
      @Nullable AwsCredentialLookup used, @Nullable RuntimeException failure) {
    if (used == null || !used.equals(lookup)) {
      return;
    }
    lookup = null;
    outage =
        failure instanceof AwsCredentialsException e && e.isOutage()
            ? new Outage(e, clock.instant())
            : null;
    // After another failure, closing would hide its cause from concurrent requests.
    if (outage != null || failure == null) {
      used.close();
    }
  }

  @Override
  public void close() {
    discard(lookup, null);
  }
}
