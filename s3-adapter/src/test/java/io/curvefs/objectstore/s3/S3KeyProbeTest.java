package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.KeyProbe;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class S3KeyProbeTest {
  private final KeyProbe probe = new S3KeyProbe();
  private MemoryS3Server s3;
  private ObjectStoreConfig config;

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket("bucket");
    config =
        ObjectStoreConfig.newBuilder()
            .setBucket("bucket")
            .setEndpoint(s3.endpoint())
            .setRegion("us-east-1")
            .setAccessKey("access")
            .setSecretKey("secret")
            .build();
    try (ObjectStore store =
        S3ObjectStore.open(s3.location("bucket"), S3ConnectionLimits.DEFAULTS)) {
      store.putAndWait("marker", List.of(ByteBuffer.allocate(80)));
    }
  }

  @AfterEach
  void stop() {
    s3.close();
  }

  private void answer(int status, String code) {
    s3.beforeRequest(
        request -> {
          throw new S3ErrorResponse(status, code);
        });
  }

  @Test
  void keys_with_access_are_found_and_no_object_is_left() throws IOException {
    assertThat(probe.canRead(config, "marker")).isTrue();
    assertThat(probe.canRead(config, "missing")).isTrue();
    assertThat(probe.canWrite(config, "prefix/")).isTrue();
    assertThat(s3.bucket("bucket").keys()).containsExactly("marker");
  }

  @Test
  void keys_that_may_only_delete_count_as_writing() throws IOException {
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT")) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });

    assertThat(probe.canWrite(config, "")).isTrue();
    assertThat(s3.bucket("bucket").keys()).containsExactly("marker");
  }

  @Test
  @Tag("extended")
  void the_sdk_gets_the_same_answers() throws IOException {
    ObjectStoreConfig sdk =
        config.toBuilder().setOptions(BucketOptions.newBuilder().setSdkClient(true)).build();
    s3.denyWrites();
    assertThat(probe.canRead(sdk, "marker")).isTrue();
    assertThat(probe.canWrite(sdk, "")).isFalse();
  }

  @ParameterizedTest
  @CsvSource({"403, AccessDenied", "403, InvalidAccessKeyId", "404, NoSuchBucket"})
  void a_denial_is_an_answer(int status, String code) throws IOException {
    answer(status, code);
    assertThat(probe.canRead(config, "marker")).isFalse();
    assertThat(probe.canWrite(config, "")).isFalse();
  }

  @ParameterizedTest
  @CsvSource({
    "403, RequestTimeTooSkewed",
    "403, QuotaExceeded",
    "403, ''",
    "400, InvalidRequest",
    "507, XMinioStorageFull"
  })
  void another_failure_is_no_answer(int status, String code) {
    answer(status, code);
    assertThatThrownBy(() -> probe.canRead(config, "marker"))
        .isInstanceOf(ObjectStoreException.class);
    assertThatThrownBy(() -> probe.canWrite(config, "")).isInstanceOf(ObjectStoreException.class);
  }
}
