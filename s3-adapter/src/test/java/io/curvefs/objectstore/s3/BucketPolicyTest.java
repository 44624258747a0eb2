package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Buckets that demand or reject optional headers. */
class BucketPolicyTest {
  private static final String UUID = "01234567-89ab-cdef-0123-456789abcdef";
  private static final String CRC32C = "x-amz-checksum-crc32c";
  private static final String SSE = "x-amz-server-side-encryption";

  private MemoryS3Server s3;
  private ObjectStoreConfig plain;

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket("bucket");
    s3.requireKeys(S3Credentials.of("access", "secret"));
    plain =
        ObjectStoreConfig.newBuilder()
            .setBucket("bucket")
            .setEndpoint(s3.endpoint())
            .setRegion("us-east-1")
            .setAccessKey("access")
            .setSecretKey("secret")
            .build();
  }

  @AfterEach
  void stop() {
    s3.close();
  }

  private static S3ObjectStore open(ObjectStoreConfig config) {
    return S3ObjectStore.open(S3Location.of(config), S3ConnectionLimits.DEFAULTS);
  }

  private static void put(S3ObjectStore store, String key) throws IOException {
    store.putAndWait(key, List.of(ByteBuffer.wrap(new byte[] {1, 2}), ByteBuffer.allocate(3)));
  }

  private List<LoggedS3Request> puts() {
    return s3.requests().stream().filter(request -> request.method().equals("PUT")).toList();
  }

  @Test
  void uploads_have_all_options_and_other_requests_only_the_payer() throws IOException {
    BucketOptions.Builder options =
        BucketOptions.newBuilder()
            .setSse("kms")
            .setSseKmsKeyId("alias/train")
            .setStorageClass("STANDARD_IA")
            .setRequesterPays(true);
    try (S3ObjectStore store = open(plain.toBuilder().setOptions(options).build())) {
      BucketProbe.check(store, "");
      store.delete(List.of("a", "b"));
    }

    assertThat(puts().get(0).headers())
        .containsEntry(SSE, "aws:kms")
        .containsEntry(SSE + "-aws-kms-key-id", "alias/train")
        .containsEntry("x-amz-storage-class", "STANDARD_IA");
    assertThat(s3.requests()).extracting(LoggedS3Request::method).contains("GET", "POST");
    for (LoggedS3Request request : s3.requests()) {
      assertThat(request.headers()).containsEntry("x-amz-request-payer", "requester");
      assertThat(request.headers().get("authorization")).contains("x-amz-request-payer");
      assertThat(request.headers().containsKey(SSE)).isEqualTo(request.method().equals("PUT"));
    }
  }

  @Test
  void an_open_store_follows_a_change_of_options() throws IOException {
    AtomicReference<S3Location> location = new AtomicReference<>(S3Location.of(plain));
    try (S3ObjectStore store = S3ObjectStore.open(location::get, S3ConnectionLimits.DEFAULTS)) {
      put(store, "before");
      location.set(
          S3Location.of(
              plain.toBuilder().setOptions(BucketOptions.newBuilder().setSse("s3")).build()));
      put(store, "after");
    }

    assertThat(puts().get(0).headers()).doesNotContainKey(SSE);
    assertThat(puts().get(1).headers()).containsEntry(SSE, "AES256");
  }

  @Test
  void the_checksum_is_sent_where_the_probe_finds_it_accepted() throws IOException {
    ObjectStoreConfig probed = BucketFeatureDetector.probedConfig(plain, UUID);
    try (S3ObjectStore store = open(probed)) {
      put(store, "k");
    }

    assertThat(puts()).hasSize(4).allMatch(request -> request.headers().containsKey(CRC32C));
  }

  @ParameterizedTest
  @CsvSource({"400, InvalidArgument", "501, NotImplemented", "403, SignatureDoesNotMatch"})
  void the_checksum_is_left_out_where_the_probe_finds_it_rejected(int status, String code)
      throws IOException {
    s3.beforeRequest(
        request -> {
          if (request.headers().containsKey(CRC32C)) {
            throw new S3ErrorResponse(status, code);
          }
        });

    assertThat(BucketFeatureDetector.probedConfig(plain, UUID)).isEqualTo(plain);
  }

  @ParameterizedTest
  @CsvSource({
    "Content-MD5 OR x-amz-checksum- HTTP header is required, x-amz-checksum-crc32c",
    "Content-MD5 HTTP header is required, content-md5"
  })
  void object_lock_on_an_existing_bucket_costs_one_rejected_upload(String message, String header)
      throws IOException {
    s3.beforeRequest(
        request -> {
          if (!request.headers().containsKey(header)) {
            throw new S3ErrorResponse(400, "InvalidRequest", message);
          }
        });
    try (S3ObjectStore store = open(plain)) {
      put(store, "a");
      put(store, "b");
    }

    assertThat(s3.bucket("bucket").keys()).containsExactly("a", "b");
    assertThat(puts()).hasSize(3);
  }

  @Test
  void an_upload_that_arrives_damaged_is_sent_again() throws IOException {
    AtomicBoolean isFirst = new AtomicBoolean(true);
    s3.beforeRequest(
        request -> {
          if (isFirst.getAndSet(false)) {
            throw new S3ErrorResponse(400, "BadDigest");
          }
        });
    try (S3ObjectStore store = open(plain.toBuilder().setUploadChecksum(true).build())) {
      put(store, "k");
    }

    assertThat(puts()).hasSize(2).allMatch(request -> request.headers().containsKey(CRC32C));
  }

  @Test
  void directory_buckets_are_rejected_by_name_only_at_aws() throws IOException {
    String name = "train--use1-az4--x-s3";
    S3Credentials keys = S3Credentials.of("a", "b");

    assertThatThrownBy(new S3Location(name, "", "us-east-1", keys)::requireGeneralPurposeBucket)
        .hasMessageContaining("directory bucket");
    new S3Location("train", "", "us-east-1", keys).requireGeneralPurposeBucket();
    s3.location(name).requireGeneralPurposeBucket();
  }

  @ParameterizedTest
  @CsvSource({"GLACIER", "deep_archive"})
  void archive_classes_are_rejected(String storageClass) {
    ObjectStoreConfig config =
        plain.toBuilder()
            .setOptions(BucketOptions.newBuilder().setStorageClass(storageClass))
            .build();

    assertThatThrownBy(() -> S3Location.of(config)).hasMessageContaining("must be restored");
  }
}
