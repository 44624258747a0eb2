package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryObject;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class SourceReadProbeTest {
  private final MemoryS3Server s3;
  private final MemoryBucket objects;
  private final ImportSource.Builder source = ImportSource.newBuilder();
  private Duration timeout = Duration.ofMinutes(1);

  SourceReadProbeTest() throws IOException {
    s3 = MemoryS3Server.start();
    objects = s3.bucket("datasets");
    source
        .getStoreBuilder()
        .setBucket("datasets")
        .setEndpoint(s3.endpoint())
        .setRegion("us-east-1")
        .setAccessKey("reader")
        .setSecretKey("secret");
    s3.beforeRequest(
        request -> {
          if (request.key().equals("denied")) {
            throw new S3ErrorResponse(403, "AccessDenied", "the key policy forbids it");
          }
        });
  }

  @AfterEach
  void stop() {
    s3.close();
  }

  private void probe(MemoryObject... samples) throws IOException {
    SourceReadProbe.run(
        source.build(),
        ObjectStoreConfig.getDefaultInstance(),
        Stream.of(samples)
            .map(one -> new ObjectVersion(one.key(), one.size(), one.etag(), ""))
            .toList(),
        timeout);
  }

  @Test
  void one_readable_sample_is_enough() throws IOException {
    probe(objects.put("denied", "1"), objects.put("open", "1"), objects.put("unused", "1"));
    assertThat(s3.requests())
        .extracting(LoggedS3Request::key)
        .contains("open")
        .doesNotContain("unused");
  }

  @Test
  void archived_replaced_and_deleted_samples_neither_fail_nor_hide_a_denial() throws IOException {
    MemoryObject cold = objects.putArchived("cold", new byte[3], "GLACIER");
    MemoryObject replaced = objects.put("replaced", "1");
    MemoryObject deleted = objects.put("deleted", "1");
    objects.put("replaced", "2");
    objects.delete("deleted");
    probe(cold, replaced, deleted);
    assertThatThrownBy(() -> probe(cold, replaced, objects.put("denied", "1"), deleted))
        .hasMessageContainingAll(
            "s3://datasets/denied", "the key policy forbids it", "kms:Decrypt");
  }

  @Test
  void a_denial_names_the_credentials() {
    MemoryObject denied = objects.put("denied", "1");
    assertThatThrownBy(() -> probe(denied)).hasMessageContaining("keys given for the source");
    source.setInheritsKeys(true);
    assertThatThrownBy(() -> probe(denied)).hasMessageContaining("the file system's keys");
    source
        .clearInheritsKeys()
        .setAnonymous(true)
        .getStoreBuilder()
        .clearAccessKey()
        .clearSecretKey();
    assertThatThrownBy(() -> probe(denied)).hasMessageContainingAll("anonymously", "--access-key");
    source.setProfile("absent");
    assertThatThrownBy(() -> probe(denied))
        .hasMessageContainingAll("profile 'absent' of its own user", "--store-keys");
  }

  @Test
  void a_store_that_never_responds_ends_the_probe_at_the_first_sample() {
    s3.beforeRequest(request -> new CountDownLatch(1).await());
    timeout = Duration.ofMillis(200);
    assertThatThrownBy(() -> probe(objects.put("first", "1"), objects.put("second", "1")))
        .hasMessageContainingAll("s3://datasets/first", "https_proxy", "private CA");
  }
}
