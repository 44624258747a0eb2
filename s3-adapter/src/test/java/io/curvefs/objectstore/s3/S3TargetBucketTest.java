package io.curvefs.objectstore.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.objectstore.s3.S3TargetBucket.MultipartUpload;
import io.curvefs.objectstore.s3.S3TargetBucket.ObjectStamp;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.BucketOptions;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class S3TargetBucketTest {
  private static final ObjectStamp STAMP = new ObjectStamp(1, "stamp");

  private MemoryS3Server s3;
  private MemoryBucket objects;

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    s3.requireKeys(S3Credentials.of("access", "secret"));
    objects = s3.bucket("models");
  }

  @AfterEach
  void stop() {
    s3.close();
  }

  private S3TargetBucket open() {
    return new S3TargetBucket(s3.location("models"), S3ConnectionLimits.DEFAULTS);
  }

  private static MultipartUpload uploadPart(S3TargetBucket target, String key) throws IOException {
    MultipartUpload upload = target.createUpload(key, STAMP);
    upload.putPart(1, List.of(ByteBuffer.allocate(1))).join();
    return upload;
  }

  private static boolean isCompletion(LoggedS3Request request) {
    return request.method().equals("POST") && request.query().containsKey("uploadId");
  }

  @Test
  void a_denied_head_means_a_missing_object_only_if_the_listing_agrees() throws IOException {
    objects.put("p/newer", "");
    s3.beforeRequest(
        request -> {
          if (request.method().equals("HEAD")
              || !request.query().getOrDefault("prefix", "").startsWith("p/")) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
    try (S3TargetBucket target = open()) {
      assertThat(target.head("p/new")).isEmpty();
      assertThat(target.head("p/other")).isEmpty();
      assertThatThrownBy(() -> target.head("p/newer")).hasMessageContaining("denied");
      assertThatThrownBy(() -> target.head("outside")).hasMessageContaining("denied");
    }
  }

  @Test
  void a_silent_completion_outlasts_the_stall_timeout_of_other_requests() throws IOException {
    Duration minute = Duration.ofMinutes(1);
    S3ConnectionLimits limits =
        new S3ConnectionLimits(4, 4, minute, Duration.ofMillis(500), minute);
    CountDownLatch heads = new CountDownLatch(3);
    try (S3TargetBucket target = new S3TargetBucket(s3.location("models"), limits)) {
      MultipartUpload upload = uploadPart(target, "large");
      s3.beforeRequest(
          request -> {
            if (isCompletion(request)) {
              target.head("other"); // returns after it has stalled twice
            } else if (request.method().equals("HEAD")) {
              heads.countDown();
              heads.await();
            }
          });
      upload.complete();
    }
    assertThat(s3.requests()).filteredOn(S3TargetBucketTest::isCompletion).hasSize(1);
    assertThat(objects.keys()).containsExactly("large");
  }

  @Test
  void a_silent_completion_can_be_cancelled_and_aborted() throws IOException {
    try (S3TargetBucket target = open()) {
      MultipartUpload upload = uploadPart(target, "large");
      s3.beforeRequest(
          request -> {
            if (isCompletion(request)) {
              target.cancelUploads();
              new CountDownLatch(1).await();
            }
          });
      assertThatThrownBy(upload::complete).hasMessageContaining("closed");
      upload.abort();
    }
    assertThat(objects.openUploads()).isEmpty();
  }

  @Test
  void a_completion_is_retried_until_a_result_follows_the_status_200() throws IOException {
    Queue<String> bodies =
        new ConcurrentLinkedQueue<>(
            List.of(
                "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>",
                "",
                " <Error><Code>ServiceUnavailable</Code></Error>",
                " \n<?xml version=\"1.0\"?><CompleteMultipartUploadResult/>"));
    HttpServer server =
        HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext(
        "/models/large",
        http -> {
          try (http) {
            http.getRequestBody().readAllBytes();
            http.sendResponseHeaders(200, 0);
            http.getResponseBody().write(bodies.remove().getBytes(UTF_8));
          }
        });
    server.start();
    String endpoint = "http://127.0.0.1:" + server.getAddress().getPort();
    S3Location location =
        new S3Location("models", endpoint, "us-east-1", S3Credentials.of("a", "b"));
    try (S3TargetBucket target = new S3TargetBucket(location, S3ConnectionLimits.DEFAULTS)) {
      target.createUpload("large", STAMP).complete();
    } finally {
      server.stop(0);
    }
    assertThat(bodies).isEmpty();
  }

  @Test
  void each_request_carries_the_options_that_apply_to_it() throws IOException {
    BucketOptions options =
        BucketOptions.newBuilder()
            .setSse("kms")
            .setSseKmsKeyId("key")
            .setStorageClass("STANDARD_IA")
            .setRequesterPays(true)
            .build();
    S3Location location =
        new S3Location(
            "models",
            s3.endpoint(),
            "us-east-1",
            s3.location("models").credentials(),
            false,
            new S3RequestOptions(options, false));
    Map<String, String> types =
        Map.of(
            "run#1/plot.PNG",
            "image/png",
            "log.txt",
            "text/plain",
            "a.txt/weights",
            "application/octet-stream");
    objects.enableVersioning();
    try (S3TargetBucket target = new S3TargetBucket(location, S3ConnectionLimits.DEFAULTS);
        S3PrefixListing listing = S3PrefixListing.open(location, "", true, 1)) {
      for (String key : types.keySet()) {
        target.put(key, STAMP, List.of(ByteBuffer.allocate(1))).join();
        uploadPart(target, key).complete();
        uploadPart(target, key).abort();
        assertThat(target.head(key)).contains(STAMP);
        assertThat(listing.isEmpty()).isFalse();
        target.delete(key);
      }
    }
    Map<String, String> creation =
        Map.of(
            "x-amz-server-side-encryption",
            "aws:kms",
            "x-amz-server-side-encryption-aws-kms-key-id",
            "key",
            "x-amz-storage-class",
            "STANDARD_IA");
    for (LoggedS3Request request : s3.requests()) {
      assertThat(request.headers()).containsEntry("x-amz-request-payer", "requester");
      if (request.query().containsKey("uploads")
          || (request.method().equals("PUT") && request.query().isEmpty())) {
        assertThat(request.headers())
            .containsAllEntriesOf(creation)
            .containsEntry("content-type", types.get(request.key()));
      } else {
        assertThat(request.headers().keySet()).doesNotContainAnyElementsOf(creation.keySet());
      }
    }
  }

  @Test
  void a_custom_endpoint_works_with_any_valid_aws_settings(@TempDir Path home) throws IOException {
    Properties before = (Properties) System.getProperties().clone();
    System.setProperty(
        "aws.configFile", Files.writeString(home.resolve("config"), "[broken").toString());
    System.setProperty("aws.useFipsEndpoint", "true");
    System.setProperty("aws.useDualstackEndpoint", "true");
    try (S3TargetBucket target = open()) {
      assertThatThrownBy(() -> target.head("missing"))
          .isInstanceOf(IOException.class)
          .hasMessageContaining("check ~/.aws/config");
      Files.writeString(home.resolve("config"), "[default]");
      assertThat(target.head("missing")).isEmpty();
    } finally {
      System.setProperties(before);
    }
  }
}
