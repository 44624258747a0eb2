package io.curvefs.objectstore.s3.credentials;

import io.curvefs.objectstore.S3Credentials;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsSessionCredentials;
import software.amazon.awssdk.core.SdkSystemSetting;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.profiles.Profile;
import software.amazon.awssdk.profiles.ProfileFile;
import software.amazon.awssdk.profiles.ProfileFileSystemSetting;

/**
 * The endpoint, region and profile that the {@code aws} command would use. As in the SDK, system
 * properties override the environment. Immutable.
 */
public final class AwsSettings {
  private final @Nullable String profileOption;
  private final Map<String, String> environment;
  private final ProfileFile files;
  private final @Nullable AwsProfileException readFailure;

  /**
   * Reads the config and credentials files. They count as empty if they are malformed, because a
   * command may not need them; see {@link #requireValid}.
   *
   * @param profileOption overrides {@code AWS_PROFILE} and credentials in the environment
   */
  public AwsSettings(@Nullable String profileOption, Map<String, String> environment) {
    this.profileOption = profileOption;
    this.environment = environment;
    ProfileFile read = ProfileFile.aggregator().build();
    AwsProfileException failure = null;
    try {
      read = AwsProfileFile.readBoth();
    } catch (AwsProfileException e) {
      failure = e;
    }
    this.files = read;
    this.readFailure = failure;
  }

  /** Fails if the files are malformed, or lack the profile that was named. */
  public void requireValid() {
    String paths = AwsProfileFile.CONFIG.path() + " or " + AwsProfileFile.CREDENTIALS.path();
    if (readFailure != null) {
      throw readFailure;
    }
    if (profile().isEmpty() && (profileOption != null || !profileName().equals("default"))) {
      throw new AwsProfileException(
          "there is no AWS profile '%s' in %s: create it with 'aws configure', or name another with --profile or AWS_PROFILE"
              .formatted(profileName(), paths));
    }
  }

  /**
   * Hides malformed files from the SDK for the rest of the process, because it cannot create a
   * client with them. Only for a command that has already reached its bucket without these files.
   */
  public void hideMalformedFiles() {
    if (readFailure != null) {
      System.setProperty(ProfileFileSystemSetting.AWS_CONFIG_FILE.property(), "/dev/null");
      System.setProperty(
          ProfileFileSystemSetting.AWS_SHARED_CREDENTIALS_FILE.property(), "/dev/null");
    }
  }

  /** Returns the configured S3 endpoint; empty for AWS. */
  public String endpoint() {
    if (variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS")
        .or(() -> property("ignore_configured_endpoint_urls"))
        .filter(Boolean::parseBoolean)
        .isPresent()) {
      return "";
    }
    return setting("aws.endpointUrlS3", "AWS_ENDPOINT_URL_S3")
        .or(() -> setting("aws.endpointUrl", "AWS_ENDPOINT_URL"))
        .or(
            () ->
                property("services")
                    .flatMap(name -> files.getSection("services", name))
                    .flatMap(services -> services.property("s3.endpoint_url")))
        .or(() -> property("endpoint_url"))
        .orElse("");
  }

  public Optional<String> region() {
    return setting("aws.region", "AWS_REGION")
        .or(() -> variable("AWS_DEFAULT_REGION"))
        .or(() -> property("region"));
  }

  /**
   * Returns the named profile if it decides the identity, and otherwise the credential chain.
   * {@code AWS_PROFILE} does not decide it if the environment has credentials, or if the profile
   * has only settings such as a region.
   */
  public S3Credentials credentials() {
    boolean usesProfile =
        profileOption != null
            || (setting("aws.profile", "AWS_PROFILE").isPresent()
                && setting("aws.accessKeyId", "AWS_ACCESS_KEY_ID").isEmpty()
                && setting("aws.webIdentityTokenFile", "AWS_WEB_IDENTITY_TOKEN_FILE").isEmpty()
                && (profile().isPresent() ? hasCredentials() : !profileName().equals("default")));
    return usesProfile ? new S3Credentials.Profile(profileName()) : S3Credentials.defaultChain();
  }

  /** Returns the first source of the credential chain that is configured, working or not. */
  AwsCredentialSource source() {
    AwsCredentialSource other = sourceWithoutProfile();
    boolean isComplete =
        usesSso()
            || hasAny("credential_process", "login_session")
            || (hasAny("aws_access_key_id") && hasAny("aws_secret_access_key"))
            || (hasAny("role_arn")
                && hasAny("source_profile", "credential_source", "web_identity_token_file"));
    return credentials() instanceof S3Credentials.Profile
            || (isComplete && AwsCredentialSource.PROFILE.compareTo(other) < 0)
        ? AwsCredentialSource.PROFILE
        : other;
  }

  AwsCredentialSource sourceWithoutProfile() {
    if (!System.getProperty("aws.accessKeyId", "").isBlank()
        && !System.getProperty("aws.secretAccessKey", "").isBlank()) {
      return AwsCredentialSource.SYSTEM_PROPERTIES;
    }
    if (variable("AWS_ACCESS_KEY_ID").isPresent()
        && variable("AWS_SECRET_ACCESS_KEY").isPresent()) {
      return AwsCredentialSource.ENVIRONMENT;
    }
    if (has(SdkSystemSetting.AWS_WEB_IDENTITY_TOKEN_FILE) && has(SdkSystemSetting.AWS_ROLE_ARN)) {
      return AwsCredentialSource.WEB_IDENTITY;
    }
    return has(SdkSystemSetting.AWS_CONTAINER_CREDENTIALS_FULL_URI)
            || has(SdkSystemSetting.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI)
        ? AwsCredentialSource.CONTAINER
        : AwsCredentialSource.INSTANCE_ROLE;
  }

  private boolean has(SdkSystemSetting name) {
    return setting(name.property(), name.environmentVariable()).isPresent();
  }

  /** Returns the keys of {@link #credentials}, and fails if they are temporary. */
  public S3Credentials.StaticKeys longTermKeys() {
    try (CurrentCredentialsProvider provider = new CurrentCredentialsProvider(this::credentials)) {
      AwsCredentials found = provider.resolveCredentials();
      if (found instanceof AwsSessionCredentials) {
        throw new IllegalArgumentException(
            "--store-keys needs long-term keys, but your AWS credentials expire: pass --access-key, or give the hosts a role");
      }
      return S3Credentials.of(found.accessKeyId(), found.secretAccessKey());
    } catch (SdkException e) {
      if (e.getCause() instanceof AwsProfileException explained) {
        throw explained;
      }
      throw new IllegalArgumentException(
          "--store-keys found no AWS credentials: name a profile with --profile, or pass --access-key",
          e);
    }
  }

  String profileName() {
    return profileOption != null
        ? profileOption
        : setting("aws.profile", "AWS_PROFILE").orElse("default");
  }

  /** Whether the profile configures a source of credentials. */
  boolean hasCredentials() {
    return usesSso()
        || hasAny("aws_access_key_id", "role_arn", "credential_process", "login_session");
  }

  /** Returns the {@code aws} command that gives the profile new credentials. */
  String loginCommand() {
    String command = usesSso() ? "sso login" : hasAny("login_session") ? "login" : "configure";
    String name = profileName();
    return "aws " + command + " --profile " + (name.contains(" ") ? '"' + name + '"' : name);
  }

  private boolean usesSso() {
    return hasAny("sso_session", "sso_start_url", "sso_role_name");
  }

  private boolean hasAny(String... properties) {
    return Stream.of(properties).anyMatch(name -> property(name).isPresent());
  }

  private Optional<Profile> profile() {
    return files.profile(AwsFileSyntax.sdkName(profileName()));
  }

  private Optional<String> property(String name) {
    return profile().flatMap(profile -> profile.property(name)).filter(value -> !value.isEmpty());
  }

  private Optional<String> setting(String systemProperty, String variable) {
    return Optional.ofNullable(System.getProperty(systemProperty)).or(() -> variable(variable));
  }

  private Optional<String> variable(String name) {
    return Optional.ofNullable(environment.get(name))
        .map(String::strip)
        .filter(value -> !value.isEmpty());
  }
}
