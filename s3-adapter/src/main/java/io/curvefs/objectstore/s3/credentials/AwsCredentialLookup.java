package io.curvefs.objectstore.s3.credentials;

import io.curvefs.objectstore.S3Credentials;
import java.io.InterruptedIOException;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.core.exception.SdkServiceException;
import software.amazon.awssdk.utils.IoUtils;

/**
 * Gets credentials from the one source that the settings name. The SDK's chain would skip a source
 * that fails, and so change the identity. Thread-safe.
 *
 * <p>Invariant: once a source has supplied credentials, the process keeps it, whatever happens to
 * the profile files, and each of its failures is an outage.
 */
final class AwsCredentialLookup implements AutoCloseable {
  /** All that selects a source, except the contents of the files. */
  private record Selection(
      @Nullable String profileOption,
      String profileName,
      Path configFile,
      Path credentialsFile,
      AwsCredentialSource withoutProfile) {}

  /** Shared by all stores, because a process also opens stores during an outage. */
  private static final Map<Selection, AwsCredentialSource> PINNED = new ConcurrentHashMap<>();

  private final AwsSettings settings;
  private final Selection selection;
  private final AwsCredentialSource source;
  private final AwsCredentialsProvider provider;

  /** Reads the settings, without any network access. A null profile selects the chain. */
  AwsCredentialLookup(@Nullable String profileOption) {
    settings = new AwsSettings(profileOption, System.getenv());
    selection =
        new Selection(
            profileOption,
            settings.profileName(),
            AwsProfileFile.CONFIG.path(),
            AwsProfileFile.CREDENTIALS.path(),
            settings.sourceWithoutProfile());
    source = PINNED.getOrDefault(selection, settings.source());
    provider = source.open(settings.profileName());
  }

  /**
   * Returns the credentials, which the SDK caches until shortly before they expire.
   *
   * @throws AwsCredentialsException if the source fails
   * @throws AwsProfileException if a profile that has never worked needs the user's attention
   */
  AwsCredentials resolve() {
    AwsCredentials found;
    try {
      found = provider.resolveCredentials();
    } catch (RuntimeException e) {
      throw Thread.currentThread().isInterrupted() ? e : explained(e);
    }
    if (PINNED.computeIfAbsent(selection, unused -> source) != source) {
      throw new AwsCredentialsException("the AWS profile has just changed: try again", true);
    }
    return found;
  }

  private RuntimeException explained(RuntimeException failure) {
    if (CredentialProcessTimeout.isCauseOf(failure)) {
      return new AwsCredentialsException(
          "no credentials from AWS profile '%s', whose credential_process was killed: check that it ends within %d s"
              .formatted(settings.profileName(), CredentialProcessTimeout.SECONDS),
          true);
    }
    boolean hasWorked = PINNED.containsKey(selection);
    String reason = String.valueOf(failure.getMessage()).lines().findFirst().orElse("");
    if (source == AwsCredentialSource.INSTANCE_ROLE && !hasWorked) { // no setting names it
      return new AwsCredentialsException("no credentials found", false);
    }
    if (source == AwsCredentialSource.PROFILE && !isTransient(failure)) {
      String advice = failure instanceof AwsProfileException ? reason : profileAdvice(reason);
      return hasWorked
          ? new AwsCredentialsException(advice, true)
          : new AwsProfileException(advice);
    }
    return new AwsCredentialsException(
        "no credentials from %s (%s): check that the credential provider is running and grants the role"
            .formatted(source.description(), reason),
        true);
  }

  private String profileAdvice(String reason) {
    try {
      if (settings.credentials() instanceof S3Credentials.Profile) {
        settings.requireValid();
      }
    } catch (AwsProfileException e) {
      return String.valueOf(e.getMessage());
    }
    // For a profile without credentials, the SDK's message lists all profiles.
    return "AWS profile '%s' has no valid credentials%s: run '%s'"
        .formatted(
            settings.profileName(),
            settings.hasCredentials() ? " (" + reason + ")" : "",
            settings.loginCommand());
  }

  private static boolean isTransient(Throwable failure) {
    for (Throwable t = failure; t != null; t = t.getCause()) {
      if (t instanceof SdkServiceException response) {
        return response.statusCode() >= 500 || response.isThrottlingException();
      }
      if (t instanceof SocketException
          || t instanceof UnknownHostException
          || t instanceof InterruptedIOException) {
        return true;
      }
    }
    return false;
  }

  @Override
  public void close() {
    IoUtils.closeIfCloseableV2(provider, null);
  }
}
