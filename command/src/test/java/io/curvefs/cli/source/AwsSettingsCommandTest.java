package io.curvefs.cli.source;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import io.curvefs.admin.fs.BucketResolver;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Commands with an AWS profile whose store accepts only the region eu-west-1. */
class AwsSettingsCommandTest extends InspectionFixture {
  private static final String URL = "s3://datasets/set/";
  private static final S3Credentials.StaticKeys KEYS = S3Credentials.of("lab-key", "lab-secret");

  private MemoryS3Server s3;

  @BeforeEach
  void configure(@TempDir Path home) throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket("datasets").put("set/a", "content");
    s3.beforeRequest(
        request -> {
          if (!request.headers().getOrDefault("authorization", "").contains("/eu-west-1/")) {
            throw new S3ErrorResponse(400, "AuthorizationHeaderMalformed", "expecting 'eu-west-1'");
          }
        });
    String config =
        """
        [profile lab]
        aws_access_key_id = lab-key
        aws_secret_access_key = lab-secret
        endpoint_url = %1$s
        [profile temporary]
        aws_access_key_id = key
        aws_secret_access_key = secret
        aws_session_token = token
        endpoint_url = %1$s
        """
            .formatted(s3.endpoint());
    System.setProperty(
        "aws.configFile", Files.writeString(home.resolve("config"), config).toString());
  }

  @AfterEach
  void reset() {
    System.clearProperty("aws.configFile");
    System.clearProperty("aws.profile");
    s3.close();
  }

  private Said set(String url, Object... options) {
    return curvefs(
        Stream.concat(Stream.of("source", "set", fileSystem, url), Stream.of(options)).toArray());
  }

  private ImportSource source() throws IOException {
    return mount.meta.latestFileSystem().getSources(0);
  }

  @Test
  @Tag("extended")
  void a_source_stores_the_endpoint_region_and_profile_but_keys_only_on_request()
      throws IOException {
    System.setProperty("aws.profile", "lab");
    assertThat(set(URL).err())
        .contains(s3.endpoint() + ", region eu-west-1, with AWS profile 'lab'");
    assertThat(S3Location.of(source(), ObjectStoreConfig.getDefaultInstance()))
        .isEqualTo(
            new S3Location(
                "datasets", s3.endpoint(), "eu-west-1", new S3Credentials.Profile("lab")));
    assertThat(source().toString()).doesNotContain("lab-secret");

    System.clearProperty("aws.profile");
    assertThat(set(URL).out()).contains("is unchanged");
    assertThat(set(URL, "--region", "us-west-2").err()).contains("use --region eu-west-1");
    assertThat(set(URL, "--profile", "typo").err()).contains("no AWS profile 'typo'");
    assertThat(set(URL, "--profile", "temporary", "--store-keys").err()).contains("long-term keys");
    assertThat(set(URL, "--profile", "lab", "--store-keys").out()).contains("updated");
    assertThat(S3Location.of(source(), ObjectStoreConfig.getDefaultInstance()).credentials())
        .isEqualTo(KEYS);
    assertThat(s3.requests()).allMatch(request -> request.accessKey().equals("lab-key"));
  }

  @Test
  void settings_do_not_redirect_a_bucket_of_the_file_systems_store() throws IOException {
    System.setProperty("aws.profile", "lab");
    String own = mount.meta.fileSystem().getObjectStore().getBucket();
    assertThat(set("s3://" + own + "/plain/").exit()).isZero();
    assertThat(source().getInheritsKeys()).isTrue();
    assertThat(s3.requests()).isEmpty();
  }

  @Test
  void fs_create_detects_the_region_and_stores_keys_only_on_request() throws IOException {
    assertThat(curvefs("fs", "create", "lab", "--bucket", "datasets", "--profile", "lab").err())
        .contains("add --store-keys");
    Said created =
        curvefs("fs", "create", "lab", "--bucket", "datasets", "--profile", "lab", "--store-keys");
    assertThat(created.out()).as(created.err()).contains(s3.endpoint());
    try (MetaClient meta = cluster.connect("lab")) {
      assertThat(S3Location.of(meta.fileSystem().getObjectStore()))
          .extracting(S3Location::region, S3Location::credentials)
          .containsExactly("eu-west-1", KEYS);
    }
  }

  @Test
  void a_quickstart_falls_back_to_aws_but_a_private_store_and_an_outage_do_not() {
    String own = mount.meta.fileSystem().getObjectStore().getEndpoint();
    assertThat(endpointsTried("quickstart", Kind.NO_SUCH_BUCKET))
        .containsExactly(own, S3Location.awsEndpoint("us-east-1"));
    assertThat(endpointsTried("quickstart", Kind.UNREACHABLE)).containsExactly(own);
    assertThat(endpointsTried("train", Kind.NO_SUCH_BUCKET)).containsExactly(own);
  }

  /** Sends no requests. */
  private List<String> endpointsTried(String name, Kind failure) {
    FileSystem named = mount.meta.fileSystem().toBuilder().setName(name).build();
    List<String> tried = new ArrayList<>();
    BucketResolver.Attempt<String> attempt =
        (endpoint, usesSettings) -> {
          tried.add(endpoint);
          throw new ObjectStoreException(failure, "refused");
        };
    assertThatIOException()
        .isThrownBy(() -> new BucketResolver(null, null, null).locate(named, null, attempt));
    return tried;
  }
}
