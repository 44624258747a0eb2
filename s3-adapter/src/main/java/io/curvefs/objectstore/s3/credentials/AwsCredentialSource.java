package io.curvefs.objectstore.s3.credentials;

import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.auth.credentials.ContainerCredentialsProvider;
import software.amazon.awssdk.auth.credentials.EnvironmentVariableCredentialsProvider;
import software.amazon.awssdk.auth.credentials.InstanceProfileCredentialsProvider;
import software.amazon.awssdk.auth.credentials.ProfileCredentialsProvider;
import software.amazon.awssdk.auth.credentials.SystemPropertyCredentialsProvider;
import software.amazon.awssdk.auth.credentials.WebIdentityTokenFileCredentialsProvider;

/** The sources of the SDK's default credential chain, in its order. */
enum AwsCredentialSource {
  SYSTEM_PROPERTIES("the system property aws.accessKeyId"),
  ENVIRONMENT("AWS_ACCESS_KEY_ID"),
  WEB_IDENTITY("STS for AWS_WEB_IDENTITY_TOKEN_FILE"),
  PROFILE("the AWS profile"),
  CONTAINER("AWS_CONTAINER_CREDENTIALS_FULL_URI or _RELATIVE_URI"),
  INSTANCE_ROLE("the instance metadata service");

  private final String description;

  AwsCredentialSource(String description) {
    this.description = description;
  }

  String description() {
    return description;
  }

  /** Creates a provider with an empty cache, which the caller must close. */
  AwsCredentialsProvider open(String profileName) {
    String profile = AwsFileSyntax.sdkName(profileName);
    return switch (this) {
      case SYSTEM_PROPERTIES -> SystemPropertyCredentialsProvider.create();
      case ENVIRONMENT -> EnvironmentVariableCredentialsProvider.create();
      case WEB_IDENTITY -> WebIdentityTokenFileCredentialsProvider.create();
      case PROFILE ->
          ProfileCredentialsProvider.builder()
              .profileFile(AwsProfileFile.reloading())
              .profileName(profile)
              .build();
      case CONTAINER -> ContainerCredentialsProvider.builder().build();
      case INSTANCE_ROLE ->
          InstanceProfileCredentialsProvider.builder()
              .profileFile(AwsProfileFile.reloading())
              .profileName(profile)
              .build();
    };
  }
}
