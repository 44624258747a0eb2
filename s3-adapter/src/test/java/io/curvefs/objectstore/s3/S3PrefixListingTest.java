package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.objectstore.ParallelLister;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryObject;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.MemoryS3Server.Quirk;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class S3PrefixListingTest {
  private static final String PREFIX = "a +%/";
  private static final List<String> NAMES =
      List.of("", " b ", "%2F", "+", "../x", "/", "<&>", "a", "a/b", "ä😀");

  private MemoryS3Server s3;
  private MemoryBucket bucket;

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    bucket = s3.bucket("datasets");
  }

  @AfterEach
  void stop() {
    s3.close();
    assertThat(s3.writeRequests()).isEmpty();
  }

  private Map<String, SourceObject> list() throws IOException {
    Map<String, SourceObject> found = new ConcurrentHashMap<>();
    try (S3PrefixListing listing = S3PrefixListing.open(s3.location("datasets"), PREFIX, true, 4)) {
      new ParallelLister(listing, PREFIX, 4)
          .run(page -> page.forEach(one -> found.put(one.key().substring(PREFIX.length()), one)));
    }
    return found;
  }

  @Test
  void any_key_arrives_unchanged_whether_the_store_encodes_it_or_sends_empty_pages()
      throws IOException {
    NAMES.forEach(name -> bucket.put(PREFIX + name, name));
    bucket.put("a +%0", "outside");
    s3.limitPageSize(3);

    assertThat(list().keySet()).containsExactlyInAnyOrderElementsOf(NAMES);
    s3.enable(Quirk.EMPTY_PAGES);
    assertThat(list().keySet()).containsExactlyInAnyOrderElementsOf(NAMES);
    s3.enable(Quirk.IGNORES_ENCODING_TYPE);
    assertThat(list().keySet()).containsExactlyInAnyOrderElementsOf(NAMES);
  }

  @Test
  void an_empty_first_page_does_not_decide_whether_a_prefix_is_empty() throws IOException {
    s3.enable(Quirk.EMPTY_PAGES);
    try (S3PrefixListing listing =
        S3PrefixListing.open(s3.location("datasets"), PREFIX, false, 1)) {
      assertThat(listing.isEmpty()).isTrue();
      bucket.put(PREFIX + "a", "a");
      assertThat(listing.isEmpty()).isFalse();
    }
  }

  @Test
  void a_versioned_bucket_lists_the_current_versions_if_it_allows_that() throws IOException {
    bucket.put(PREFIX + "before", "1");
    bucket.putArchived(PREFIX + "cold", new byte[1], "DEEP_ARCHIVE");
    bucket.enableVersioning();
    for (int i = 0; i < 5; i++) {
      bucket.put(PREFIX + "de leted+", "old");
      bucket.put(PREFIX + "re placed+", "old");
    }
    bucket.delete(PREFIX + "de leted+");
    MemoryObject current = bucket.put(PREFIX + "re placed+", "newer");
    s3.limitPageSize(2);

    Map<String, SourceObject> found = list();

    assertThat(found).containsOnlyKeys("before", "cold", "re placed+");
    assertThat(found.get("before").versionId()).isEmpty();
    assertThat(found.get("cold").archived()).isTrue();
    assertThat(found.get("re placed+"))
        .extracting("bytes", "etag", "versionId", "archived")
        .containsExactly(5L, current.etag(), current.versionId(), false);
    s3.enable(Quirk.NO_VERSION_LISTING);
    assertThat(list().get("re placed+").versionId()).isEmpty();
  }

  @Test
  void all_objects_get_version_ids_whether_or_not_the_store_encodes_the_key_marker()
      throws IOException {
    bucket.enableVersioning();
    for (int version = 0; version < 3; version++) {
      NAMES.forEach(name -> bucket.put(PREFIX + name, name));
    }
    bucket.delete(PREFIX + "+");
    s3.limitPageSize(2);
    Map<String, SourceObject> encoded = list();

    s3.enable(Quirk.UNENCODED_KEY_MARKER);

    assertThat(list()).isEqualTo(encoded).hasSize(NAMES.size() - 1);
    assertThat(encoded.values()).noneMatch(object -> object.versionId().isEmpty());
  }

  @Test
  void an_object_that_the_listing_of_versions_leaves_out_is_still_listed() throws IOException {
    bucket.enableVersioning();
    bucket.put(PREFIX + "a", "1");
    s3.beforeRequest(
        request -> {
          if (request.query().containsKey("versions")) {
            bucket.delete(PREFIX + "b");
          } else {
            bucket.put(PREFIX + "b", "1");
          }
        });

    Map<String, SourceObject> found = list();

    assertThat(found).containsOnlyKeys("a", "b");
    assertThat(found.get("a").versionId()).isNotEmpty();
  }

  @Test
  void a_key_that_is_not_utf8_is_marked() {
    String xml =
        "<ListBucketResult><Contents><Key>%E9</Key></Contents><Contents><Key>%EF%BF%BD</Key>"
            + "</Contents><EncodingType>url</EncodingType></ListBucketResult>";

    assertThat(new ListObjectsResult(xml.getBytes(StandardCharsets.UTF_8)).sourceObjects())
        .extracting(SourceObject::malformedKey)
        .containsExactly(true, false);
  }
}
