package io.curvefs.client.tree.importing;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.objectstore.PrefixListing;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.objectstore.s3.S3PrefixListing;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class DirectoryMarkersTest {
  private MemoryS3Server s3;
  private MemoryBucket bucket;

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    bucket = s3.bucket("data");
  }

  @AfterEach
  void stop() {
    s3.close();
  }

  private List<String> normalizedKeys() throws IOException {
    try (S3PrefixListing listing = S3PrefixListing.open(s3.location("data"), "", false, 1)) {
      List<SourceObject> page = listing.list(PrefixListing.Position.after(""), 1000).objects();
      return new DirectoryMarkers(listing).normalize(page).stream().map(SourceObject::key).toList();
    }
  }

  @Test
  void keys_identify_markers_even_if_content_types_are_denied() throws IOException {
    List.of("_$folder$", "a_$folder$", "b/_$folder$", "c", "c.txt", "c/_SUCCESS")
        .forEach(key -> bucket.put(key, ""));
    bucket.put("d_$folder$", "data");
    s3.beforeRequest(
        request -> {
          if (!request.isListing()) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });

    assertThat(normalizedKeys())
        .containsExactly("", "a/", "b/", "c/", "c.txt", "c/_SUCCESS", "d_$folder$");
  }

  @Test
  void all_content_types_are_requested_only_in_a_bucket_with_typed_markers() throws IOException {
    for (int i = 0; i < 2 * DirectoryMarkers.SAMPLES_MAX; i++) {
      bucket.put("labels/" + i, "");
    }
    assertThat(normalizedKeys()).isEqualTo(bucket.keys());
    assertThat(
            s3.requests().stream()
                .filter(request -> request.method().equals("HEAD"))
                .map(request -> request.key())
                .distinct())
        .hasSize(DirectoryMarkers.SAMPLES_MAX);

    bucket.put("labels", new byte[0], Map.of("content-type", "application/x-directory"));
    bucket.put("z", new byte[0], Map.of("content-type", "httpd/unix-directory; charset=UTF-8"));

    assertThat(normalizedKeys())
        .filteredOn(key -> key.endsWith("/"))
        .containsExactly("labels/", "z/");
  }
}
