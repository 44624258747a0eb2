package io.curvefs.admin.fs;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.AddressingStyleDetector;
import io.curvefs.objectstore.s3.RegionDetector;
import io.curvefs.objectstore.s3.credentials.AwsSettings;
import io.curvefs.proto.FileSystem;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Chooses a bucket's endpoint and region. Options come first, then what the file system has stored,
 * then the user's AWS settings. So the settings never redirect a command that works without them.
 */
public final class BucketResolver {
  /** Accesses the bucket at one endpoint. Has no effect if it fails. */
  public interface Attempt<T> {
    /**
     * Returns the result, or throws {@link ObjectStoreException} if the store refuses.
     *
     * @param usesSettings whether the AWS settings apply, instead of the file system's credentials
     */
    T run(String endpoint, boolean usesSettings) throws IOException;
  }

  public static final String DEFAULT_REGION = "us-east-1";

  /** Excludes outages, which must not change where a command reads or writes. */
  private static final Set<Kind> REFUSALS =
      Set.of(Kind.NO_SUCH_BUCKET, Kind.ACCESS_DENIED, Kind.REJECTED);

  private final @Nullable String endpoint;
  private final @Nullable String region;
  private final boolean hasProfile;
  private final AwsSettings settings;

  /** Takes the values of {@code --endpoint}, {@code --region} and {@code --profile}. */
  public BucketResolver(
      @Nullable String endpoint, @Nullable String region, @Nullable String profile) {
    this.endpoint = endpoint;
    this.region = region;
    this.hasProfile = profile != null;
    this.settings = new AwsSettings(profile, System.getenv());
    if (hasProfile) {
      settings.requireValid();
    }
  }

  public AwsSettings settings() {
    return settings;
  }

  /** Returns the endpoint that the options name, or null. */
  public @Nullable String namedEndpoint() {
    return endpoint == null && hasProfile && !settings.endpoint().isEmpty()
        ? settings.endpoint()
        : endpoint;
  }

  /** Returns the URL that an empty endpoint stands for in this process; empty for AWS. */
  public String expand(String service) {
    if (!service.isEmpty()) {
      return service;
    }
    return hasProfile ? configuredUrl() : settings.endpoint();
  }

  /** Spells out AWS's URL, so that the settings of a mount cannot redirect it. */
  private String configuredUrl() {
    return settings.endpoint().isEmpty()
        ? S3Location.awsEndpoint(DEFAULT_REGION)
        : settings.endpoint();
  }

  /**
   * Runs the attempt at the endpoint that has the bucket.
   *
   * @param known the endpoint that was named or is registered, if any
   */
  public <T> T locate(FileSystem fileSystem, @Nullable String known, Attempt<T> attempt)
      throws IOException {
    if (known != null || hasProfile) {
      return attempt.run(known != null ? known : configuredUrl(), hasProfile);
    }
    String own = fileSystem.getObjectStore().getEndpoint();
    try {
      return attempt.run(own, false);
    } catch (ObjectStoreException first) {
      if (!REFUSALS.contains(first.kind())) {
        throw first;
      }
      // On a private store, a mistyped name must not lead to a stranger's bucket on AWS.
      boolean isQuickstart =
          fileSystem.getName().equals("quickstart") && own.startsWith("http://127.0.0.1:");
      if (settings.endpoint().isEmpty()
          && !isQuickstart
          && !ImportSources.isSameEndpoint(own, "")) {
        throw new IOException(
            first.getMessage() + "; for another service, pass --profile or --endpoint ('' for AWS)",
            first);
      }
      settings.requireValid();
      try {
        return attempt.run(configuredUrl(), true);
      } catch (ObjectStoreException second) {
        if (isQuickstart || first.reason().equals(second.reason())) {
          throw second;
        }
        throw new IOException(
            first.getMessage() + "; with your AWS settings: " + second.getMessage(), second);
      }
    }
  }

  /**
   * Runs the probe in the bucket's region.
   *
   * @param isRegionStored whether the location's region takes precedence over the AWS settings
   */
  public S3Location inRegion(
      S3Location location, boolean isRegionStored, RegionDetector.Probe probe) throws IOException {
    if (region != null) {
      return probe.run(location.withRegion(region));
    }
    String configured = settings.region().filter(S3Location::isRegion).orElse(location.region());
    String first =
        Optional.ofNullable(endpoint)
            .flatMap(S3Location::regionOf)
            .orElse(isRegionStored ? location.region() : configured);
    String second = isRegionStored ? configured : location.region();
    return RegionDetector.detect(location.withRegion(first), second, probe);
  }

  /**
   * Lists the prefix, and returns the location with the region and the addressing style that work.
   * Fails within seconds. Prints the location if the AWS settings or detection could affect it.
   */
  public S3Location probe(
      S3Location location, String prefix, boolean isRegionStored, boolean detectsStyle)
      throws IOException {
    S3Location found =
        inRegion(
            location,
            isRegionStored,
            candidate -> {
              if (detectsStyle) {
                return AddressingStyleDetector.detect(candidate, prefix);
              }
              AddressingStyleDetector.probe(candidate, prefix);
              return candidate;
            });
    if (!settings.endpoint().isEmpty()
        || settings.credentials() instanceof S3Credentials.Profile
        || ImportSources.isSameEndpoint(found.endpoint(), "")
        || (region == null && !found.region().equals(location.region()))) {
      String url = expand(found.endpoint());
      System.err.printf(
          "using bucket '%s' at %s, region %s, with %s%n",
          found.bucket(),
          url.isEmpty() ? found.url() : url,
          found.region(),
          describe(found.credentials()));
    }
    return found;
  }

  private static String describe(S3Credentials credentials) {
    if (credentials instanceof S3Credentials.Profile profile) {
      return "AWS profile '" + profile.name() + "'";
    }
    if (credentials instanceof S3Credentials.StaticKeys) {
      return "the given or stored keys";
    }
    return credentials instanceof S3Credentials.Anonymous
        ? "no credentials"
        : "the AWS credential chain";
  }
}
