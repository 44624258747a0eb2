package io.curvefs.admin.dump;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

class BucketCatalogTest {
  private static final String FIRST = "01234567-89ab-cdef-0123-456789abcdef";
  private static final String SECOND = "f1234567-89ab-cdef-0123-456789abcdef";
  private static final String FOREIGN = "a1234567-89ab-cdef-0123-456789abcdef";

  @Test
  void file_systems_are_found_among_other_objects_without_listing_all_of_them() throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        ObjectStore store = S3ObjectStore.open(s3.location("data"), S3ConnectionLimits.DEFAULTS)) {
      for (String prefix : List.of(FIRST + "/data/", FOREIGN + "/", "datasets/", "image-")) {
        for (int i = 0; i < 3000; i++) {
          s3.bucket("data").put(prefix + i, "x");
        }
      }
      for (String uuid : List.of(FIRST, SECOND)) {
        s3.bucket("data").put(ObjectKeys.marker(uuid), "{\"format\": 1, \"name\": \"train\"}");
      }

      BucketCatalog catalog =
          BucketCatalog.read(Scheduler.SYSTEM, store, S3Prefix.parse("s3://data"));

      assertThat(catalog.entries())
          .extracting(BucketCatalog.Entry::uuid)
          .containsExactly(FIRST, SECOND);
      assertThat(s3.requests())
          .filteredOn(
              request ->
                  request.key().isEmpty() && request.query().getOrDefault("prefix", "").isEmpty())
          .hasSize(4);
      assertThatThrownBy(() -> catalog.find("train")).hasMessageContainingAll(FIRST, SECOND);
      assertThat(
              BucketCatalog.read(Scheduler.SYSTEM, store, S3Prefix.parse("s3://data/" + SECOND))
                  .find("train"))
          .isEqualTo(catalog.find(SECOND));
    }
  }
}
