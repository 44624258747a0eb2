package io.curvefs.client.meta;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class MetadataCacheTest {
  private static final InodeId DIR = InodeId.ROOT;
  private static final ByteString NAME = ByteString.copyFromUtf8("f");

  private long now = 1_000_000;
  private final MetadataCache cache =
      new MetadataCache(
          Duration.ofNanos(100), Duration.ofNanos(100), Duration.ofNanos(50), 1_000, () -> now);

  private static Attributes attributes(long id, long version) {
    return Attributes.of(Inode.newBuilder().setId(id).setVersion(version).build());
  }

  @Test
  void what_is_known_is_answered_until_its_time_is_over() {
    cache.put(attributes(5, 1));
    cache.putMutated(DIR, NAME, new InodeId(5), null);
    now += 99;
    assertThat(cache.attributes(new InodeId(5))).isNotNull();
    assertThat(cache.name(DIR, NAME)).isNotNull();
    now += 1;
    assertThat(cache.attributes(new InodeId(5))).isNull();
    assertThat(cache.name(DIR, NAME)).isNull();
  }

  @Test
  void an_answer_that_was_overtaken_does_not_replace_a_newer_one() {
    cache.put(attributes(5, 7));
    cache.put(attributes(5, 6));
    assertThat(cache.attributes(new InodeId(5)).version()).isEqualTo(7);
  }

  @Test
  void metadata_that_was_put_back_from_a_copy_counts_though_its_versions_are_lower() {
    long askedBefore = cache.currentSequence();
    cache.put(attributes(5, 7));
    cache.put(attributes(5, 6), askedBefore);
    assertThat(cache.lastAttributes(new InodeId(5)).version()).as("overtaken").isEqualTo(7);
    cache.put(attributes(5, 3), cache.currentSequence());
    assertThat(cache.lastAttributes(new InodeId(5)).version()).isEqualTo(3);
  }

  @Test
  void an_answer_that_is_older_than_a_change_made_here_is_not_remembered() {
    long asked = cache.currentSequence();
    cache.changed(DIR, NAME);
    cache.putFetched(DIR, NAME, new InodeId(5), null, null, asked);
    cache.putFetched(DIR, NAME, new InodeId(5), cache.newListing(), null, asked);
    assertThat(cache.name(DIR, NAME)).isNull();

    cache.putMutated(DIR, NAME, new InodeId(6), null);
    cache.putFetched(DIR, NAME, new InodeId(5), cache.newListing(), null, asked);
    cache.putFetched(DIR, NAME, null, null, null, asked);
    assertThat(cache.name(DIR, NAME).child()).isEqualTo(new InodeId(6));

    cache.putFetched(DIR, NAME, new InodeId(7), null, null, cache.currentSequence());
    assertThat(cache.name(DIR, NAME).child()).isEqualTo(new InodeId(7));
  }

  @Test
  void the_absence_of_a_name_has_a_time_of_its_own() {
    cache.putMutated(DIR, NAME, null, null);
    assertThat(cache.name(DIR, NAME).child()).isNull();
    now += 50;
    assertThat(cache.name(DIR, NAME)).isNull();
  }

  @Test
  void the_stats_that_follow_a_listing_without_a_pause_use_it_however_long_they_take() {
    MetadataCache.ListingState listing = cache.newListing();
    for (long id = 2; id < 1000; id++) {
      cache.put(attributes(id, 1), listing);
    }
    for (long id = 2; id < 1000; id++) {
      now += 90;
      assertThat(cache.attributes(new InodeId(id))).as("inode %d", id).isNotNull();
    }
  }

  @Test
  void what_a_listing_brings_is_there_for_the_stats_also_when_much_else_is_known() {
    int listed = 100_000; // find(1) reads so many names before it asks for attributes
    for (long id = 1_000_000; id < 1_600_000; id++) {
      cache.put(attributes(id, 1));
      cache.putMutated(DIR, name(id), new InodeId(id), null);
    }
    MetadataCache.ListingState listing = cache.newListing();
    for (long id = 2; id < listed; id++) {
      cache.put(attributes(id, 1), listing);
      cache.putFetched(DIR, name(id), new InodeId(id), listing, null, cache.currentSequence());
    }
    int lost = 0;
    for (long id = 2; id < listed; id++) {
      lost += cache.name(DIR, name(id)) == null ? 1 : 0;
      lost += cache.attributes(new InodeId(id)) == null ? 1 : 0;
    }
    assertThat(lost).isZero();
  }

  private static ByteString name(long id) {
    return ByteString.copyFromUtf8("f" + id);
  }

  @Test
  void an_entry_of_a_listing_is_used_beyond_its_time_only_once() {
    MetadataCache.ListingState listing = cache.newListing();
    cache.put(attributes(5, 1), listing);
    cache.put(attributes(6, 1), listing);
    now += 90;
    assertThat(cache.attributes(new InodeId(6))).isNotNull();
    now += 90;
    assertThat(cache.attributes(new InodeId(5))).isNotNull();
    assertThat(cache.attributes(new InodeId(5))).isNull();
  }

  @Test
  void who_looks_up_a_name_that_was_handed_out_a_moment_ago_follows_its_listing_once() {
    MetadataCache.ListingState listing = cache.newListing();
    cache.putFetched(DIR, NAME, new InodeId(5), listing, null, cache.currentSequence());
    cache.put(attributes(5, 1), listing);
    assertThat(cache.slowListingOf(DIR, NAME)).as("it is known").isNull();
    now += 150;
    assertThat(cache.slowListingOf(DIR, NAME)).isSameAs(listing);

    cache.putFetched(DIR, NAME, new InodeId(5), listing, null, cache.currentSequence());
    cache.touch(listing);
    assertThat(cache.name(DIR, NAME)).isNotNull();
    now += 150;
    assertThat(cache.slowListingOf(DIR, NAME)).as("it is polled").isNull();
  }

  @Test
  void what_a_listing_has_brought_stays_to_be_used_when_it_is_handed_out() {
    MetadataCache.ListingState listing = cache.newListing();
    cache.put(attributes(5, 1), listing);
    now += 60;
    assertThat(cache.peekAttributes(new InodeId(5))).isNotNull();
    now += 60;
    assertThat(cache.peekAttributes(new InodeId(5))).isNotNull();
    assertThat(cache.attributes(new InodeId(5))).isNotNull();
    assertThat(cache.peekAttributes(new InodeId(5))).isNull();
  }

  @Test
  void attributes_that_a_listing_has_not_brought_are_asked_for_page_by_page_and_once() {
    List<InodeId> first = List.of(new InodeId(1), new InodeId(2));
    List<InodeId> second = List.of(new InodeId(3), new InodeId(4));
    MetadataCache.ListingState listing = cache.newListing();
    listing.addMissing(first);
    listing.addMissing(second);
    assertThat(listing.takeBatchWith(new InodeId(3))).isEqualTo(second);
    assertThat(listing.takeBatchWith(new InodeId(4))).isEmpty();
    assertThat(listing.takeBatchWith(new InodeId(1))).isEqualTo(first);
  }

  @Test
  void after_a_pause_a_listing_counts_no_more() {
    MetadataCache.ListingState listing = cache.newListing();
    cache.put(attributes(5, 1), listing);
    now += 101;
    assertThat(cache.attributes(new InodeId(5))).isNull();
  }
}
