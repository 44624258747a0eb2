package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.S3Credentials;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider;
import software.amazon.awssdk.auth.credentials.ProfileCredentialsProvider;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.utils.IoUtils;

/**
 * Resolves the current credentials for each request. A named profile never falls back to another
 * identity. Thread-safe.
 */
final class CurrentCredentialsProvider implements AwsCredentialsProvider, AutoCloseable {
  private record Lookup(AwsSettings settings, AwsCredentialsProvider provider) {}

  private final Supplier<S3Credentials> configured;

  /** Dropped after a failure, so that the next request finds new files and new logins. */
  private final Map<S3Credentials, Lookup> lookups = new ConcurrentHashMap<>();

  CurrentCredentialsProvider(Supplier<S3Credentials> configured) {
    this.configured = configured;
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
    try {
      return lookUp(wanted);
    } catch (AwsProfileException e) { // callers take other exceptions than the SDK's for bugs
      throw SdkClientException.create(e.getMessage(), e);
    }
  }

  private AwsCredentials lookUp(S3Credentials wanted) {
    Lookup lookup = lookups.computeIfAbsent(wanted, CurrentCredentialsProvider::open);
    try {
      return lookup.provider.resolveCredentials();
    } catch (RuntimeException e) {
      lookups.remove(wanted, lookup); // not closed, because other requests may be using it
      throw Thread.currentThread().isInterrupted() ? e : explained(lookup, e);
    }
  }

  private static Lookup open(S3Credentials wanted) {
    AwsSettings settings =
        new AwsSettings(
            wanted instanceof S3Credentials.Profile named ? named.name() : null, System.getenv());
    if (settings.credentials() instanceof S3Credentials.Profile profile) {
      settings.requireValid();
      return new Lookup(
          settings,
          ProfileCredentialsProvider.builder()
              .profileFile(AwsProfileFile.reloading())
              .profileName(AwsFileSyntax.sdkName(profile.name()))
              .build());
    }
    return new Lookup(
        settings,
        DefaultCredentialsProvider.builder()
            .profileFile(AwsProfileFile.reloading())
            .profileName(AwsFileSyntax.sdkName(settings.profileName()))
            .build());
  }

  private static RuntimeException explained(Lookup lookup, RuntimeException failure) {
    if (failure instanceof AwsProfileException) { // a file has become malformed
      return failure;
    }
    AwsSettings settings = lookup.settings;
    boolean isChain = lookup.provider instanceof DefaultCredentialsProvider;
    if (isChain && !settings.hasCredentials()) {
      return failure;
    }
    // The SDK's other messages list all providers or all profiles.
    String reason =
        !isChain && settings.hasCredentials()
            ? " (" + String.valueOf(failure.getMessage()).lines().findFirst().orElse("") + ")"
            : "";
    return new AwsProfileException(
        "AWS profile '%s' has no valid credentials%s: run '%s'"
            .formatted(settings.profileName(), reason, settings.loginCommand()));
  }

  @Override
  public void close() {
    lookups.values().forEach(lookup -> IoUtils.closeIfCloseableV2(lookup.provider, null));
  }
}
