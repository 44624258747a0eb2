package io.curvefs.objectstore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.BucketOwnership.Status;
import io.curvefs.objectstore.s3.BucketFeatureDetector;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A store that reads an object by its key at once, but lists it later, as Tencent COS may. */
class LaggingListingTest {
  private static final String FS_UUID = "01234567-89ab-cdef-0123-456789abcdef";

  private MemoryS3Server s3;
  private ObjectStore store;
  private BucketOwnership old;
  private BucketOwnership next;

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket("data");
    store = S3ObjectStore.open(s3.location("data"), S3ConnectionLimits.DEFAULTS);
    old = new BucketOwnership(store, FS_UUID, "a");
    next = new BucketOwnership(store, FS_UUID, "b");
    old.renew();
  }

  @AfterEach
  void stop() {
    store.close();
    s3.close();
  }

  @Test
  void a_revocation_is_noticed_before_it_is_listed() throws IOException {
    s3.bucket("data").freezeListings();
    assertThat(old.status()).isEqualTo(Status.OWNER);

    next.takeOver();

    assertThatThrownBy(old::requireNotRevoked).hasMessageContaining("another cluster");
    assertThat(next.status()).isEqualTo(Status.OWNER);
  }

  @Test
  void a_revocation_that_was_undone_does_not_count_while_it_is_still_listed() throws IOException {
    next.takeOver();
    s3.bucket("data").freezeListings();

    old.takeOver();

    assertThat(old.status()).isEqualTo(Status.OWNER);
    assertThat(next.status()).isEqualTo(Status.REVOKED);
  }

  /** AWS also denies the read of a missing key if the right to list is limited to a prefix. */
  @Test
  void the_listing_decides_if_the_read_is_denied() throws IOException {
    s3.beforeRequest(
        request -> {
          if (request.isObjectRead()) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
    assertThat(old.status()).isEqualTo(Status.OWNER);

    next.takeOver();

    assertThat(old.status()).isEqualTo(Status.REVOKED);
  }

  @Test
  void a_bucket_is_not_taken_for_a_copy_of_itself() throws IOException {
    s3.bucket("data").freezeListings();

    assertThat(BucketProbe.isSameBucket(store, store, "p/")).isTrue();
  }

  @Test
  void the_probes_pass_if_only_every_third_listing_is_current() throws IOException {
    AtomicInteger listings = new AtomicInteger();
    s3.bucket("data").freezeListings();
    s3.beforeRequest(
        request -> {
          boolean precedesBatch = request.method().equals("POST");
          if (precedesBatch || (request.isListing() && listings.incrementAndGet() % 3 == 0)) {
            s3.bucket("data").freezeListings();
          }
        });
    ObjectStoreConfig config =
        ObjectStoreConfig.newBuilder()
            .setBucket("data")
            .setEndpoint(s3.endpoint())
            .setRegion("us-east-1")
            .setAccessKey("a")
            .setSecretKey("b")
            .build();

    ObjectStoreConfig probed = BucketFeatureDetector.probedConfig(config, FS_UUID);

    assertThat(probed.getUploadChecksum()).isTrue();
    assertThat(probed.getBatchDeleteError()).isEmpty();
  }
}
