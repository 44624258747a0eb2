package io.curvefs.objectstore.testing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import java.net.URI;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.http.apache5.Apache5HttpClient;
import software.amazon.awssdk.http.apache5.ProxyConfiguration;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CommonPrefix;
import software.amazon.awssdk.services.s3.model.EncodingType;
import software.amazon.awssdk.services.s3.model.ObjectVersion;
import software.amazon.awssdk.services.s3.model.S3Object;

/** Checks the fixture against the contract, and against the SDK as an independent client. */
class MemoryS3ServerTest extends ObjectStoreContract {
  private MemoryS3Server server;
  private S3Client sdk;

  @BeforeAll
  void start() throws Exception {
    server = MemoryS3Server.start();
    server.bucket("bucket");
    server.requireKeys(S3Credentials.of("access", "secret"));
    server.limitPageSize(2);
    sdk =
        S3Client.builder()
            .endpointOverride(URI.create(server.endpoint()))
            .region(Region.US_EAST_1)
            .forcePathStyle(true)
            .httpClientBuilder(
                Apache5HttpClient.builder()
                    .proxyConfiguration(
                        ProxyConfiguration.builder().useEnvironmentVariableValues(false).build()))
            .credentialsProvider(
                StaticCredentialsProvider.create(AwsBasicCredentials.create("access", "secret")))
            .build();
  }

  @AfterAll
  void stop() {
    sdk.close();
    server.close();
  }

  @Override
  protected ObjectStore open() {
    server.limitPageSize(1000);
    return S3ObjectStore.open(server.location("bucket"), S3ConnectionLimits.DEFAULTS);
  }

  @Test
  void any_key_is_listed_once_and_can_be_read() {
    server.limitPageSize(2);
    List<String> keys = List.of("a", "a +%&<ä", "a/", "a//b", "a/b", "b/c", "b/d", "c/e", "d");
    keys.forEach(key -> server.bucket("odd").put(key, key));

    assertThat(
            sdk.listObjectsV2Paginator(r -> r.bucket("odd").encodingType(EncodingType.URL))
                .contents())
        .extracting(S3Object::key)
        .isEqualTo(keys);
    assertThat(sdk.listObjectsV2Paginator(r -> r.bucket("odd").delimiter("/")).commonPrefixes())
        .extracting(CommonPrefix::prefix)
        .containsExactly("a/", "b/", "c/");
    for (String key : keys) {
      assertThat(sdk.getObjectAsBytes(r -> r.bucket("odd").key(key)).asUtf8String()).isEqualTo(key);
    }
  }

  @Test
  void an_old_version_is_readable_by_its_id_but_not_by_its_etag() {
    server.limitPageSize(2);
    MemoryBucket bucket = server.bucket("versioned");
    bucket.enableVersioning();
    MemoryObject first = bucket.put("k", "first");
    MemoryObject second = bucket.put("k", "second");
    MemoryObject third = bucket.put("k", "third");

    assertThat(sdk.listObjectVersionsPaginator(r -> r.bucket("versioned")).versions())
        .extracting(ObjectVersion::versionId)
        .containsExactly(third.versionId(), second.versionId(), first.versionId());
    assertThat(
            sdk.getObjectAsBytes(
                    r ->
                        r.bucket("versioned")
                            .key("k")
                            .versionId(first.versionId())
                            .range("bytes=1-2"))
                .asUtf8String())
        .isEqualTo("ir");
    assertThatThrownBy(
            () -> sdk.getObjectAsBytes(r -> r.bucket("versioned").key("k").ifMatch(first.etag())))
        .hasMessageContaining("412");
  }
}
