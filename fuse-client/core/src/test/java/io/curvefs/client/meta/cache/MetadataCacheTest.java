package io.curvefs.client.meta.cache;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.session.FetchedAttributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Timestamp;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class MetadataCacheTest {
  private static final InodeId DIR = InodeId.ROOT;
  private static final ByteString NAME = ByteString.copyFromUtf8("f");

  private final CacheFixture fixture =
      new CacheFixture(Duration.ofNanos(100), Duration.ofNanos(50), 500_000);
  private final MetadataCache cache = fixture.cache;
  private final DirectoryListingCache names = fixture.names;

  private void put(Attributes attributes, ListingState listing) {
    fixture.inodeCache.putFetched(
        new FetchedAttributes(attributes, null), listing, fixture.inodeCache.currentSequence());
  }

  private static DirectoryEntry entry(ByteString name, long id) {
    return CacheFixture.entry(name, Inode.newBuilder().setId(id).setVersion(1).build());
  }

  private static Attributes attributes(long id, long version) {
    return Attributes.of(Inode.newBuilder().setId(id).setVersion(version).build());
  }

  @Test
  void what_is_known_is_answered_until_its_time_is_over() {
    fixture.inodeCache.put(attributes(5, 1));
    fixture.change(DIR, NAME, 5);
    fixture.now += 99;
    assertThat(fixture.inodeCache.attributes(new InodeId(5))).isNotNull();
    assertThat(names.find(DIR, NAME)).isNotNull();
    fixture.now += 1;
    assertThat(fixture.inodeCache.attributes(new InodeId(5))).isNull();
    assertThat(names.find(DIR, NAME)).isNull();
  }

  @Test
  void an_answer_that_was_overtaken_does_not_replace_a_newer_one() {
    fixture.inodeCache.put(attributes(5, 7));
    fixture.inodeCache.put(attributes(5, 6));
    assertThat(fixture.inodeCache.attributes(new InodeId(5)).version()).isEqualTo(7);
  }

  @Test
  void metadata_that_was_put_back_from_a_copy_counts_though_its_versions_are_lower() {
    long askedBefore = fixture.inodeCache.currentSequence();
    fixture.inodeCache.put(attributes(5, 7));
    fixture.inodeCache.put(attributes(5, 6), null, askedBefore);
    assertThat(fixture.inodeCache.lastAttributes(new InodeId(5)).version())
        .as("overtaken")
        .isEqualTo(7);
    fixture.inodeCache.put(attributes(5, 3), null, fixture.inodeCache.currentSequence());
    assertThat(fixture.inodeCache.lastAttributes(new InodeId(5)).version()).isEqualTo(3);
  }

  @Test
  void an_answer_that_is_older_than_a_change_made_here_is_not_remembered() {
    try (DirectoryListingCache.DirectoryRead asked = names.beginLookup(DIR)) {
      names.invalidate(DIR, NAME);
      asked.put(NAME, CacheFixture.dentry(5), 0, null);
      assertThat(names.find(DIR, NAME)).isNull();

      fixture.change(DIR, NAME, 6);
      asked.put(NAME, CacheFixture.dentry(5), 0, null);
      asked.put(NAME, null, 0, null);
      assertThat(names.find(DIR, NAME).child()).isEqualTo(new InodeId(6));
    }
    fixture.putPage(DIR, List.of(entry(NAME, 7)), null);
    assertThat(names.find(DIR, NAME).child()).isEqualTo(new InodeId(7));
  }

  @Test
  void a_change_ends_the_lease_of_no_other_file() {
    fixture.lease(1);
    for (long id = 2; id < 1000; id++) {
      fixture.putPage(DIR, List.of(entry(name(id), id)), null);
    }
    for (long id = 1000; id < 201_000; id += 2) {
      fixture.leases.invalidate(new InodeId(id));
      fixture.mutated(List.of(new InodeId(id + 1)));
    }
    for (long id = 2; id < 1000; id++) {
      assertThat(fixture.inodeCache.leasedAttributes(new InodeId(id))).isNotNull();
      assertThat(names.find(DIR, name(id)).isLeased()).isTrue();
    }
  }

  @Test
  void every_attribute_survives_encoding() {
    Random random = new Random(1);
    LongSupplier any = () -> random.nextBoolean() ? 0 : random.nextLong() >> random.nextInt(64);
    Supplier<Timestamp.Builder> time =
        () -> Timestamp.newBuilder().setSeconds(any.getAsLong()).setNanos((int) any.getAsLong());
    for (int id = 1; id < 2000; id++) {
      Inode.Builder inode =
          Inode.newBuilder()
              .setId(id)
              .setTypeValue(random.nextInt(10))
              .setMode((int) any.getAsLong())
              .setUid((int) any.getAsLong())
              .setGid((int) any.getAsLong())
              .setNlink((int) any.getAsLong())
              .setLength(any.getAsLong())
              .setAtime(time.get())
              .setMtime(time.get())
              .setCtime(time.get())
              .setBirthNanos(random.nextBoolean() ? 0 : random.nextLong())
              .setRdev((int) any.getAsLong())
              .setSymlinkTarget(random.nextBoolean() ? ByteString.EMPTY : name(id))
              .setParent(any.getAsLong())
              .setVersion(any.getAsLong())
              .setDataVersion(any.getAsLong())
              .setAllocated(any.getAsLong())
              .setPoolSet(random.nextBoolean() ? "" : "ssd")
              .setGeneration((int) any.getAsLong());
      if (random.nextBoolean()) {
        inode.getExtrasBuilder().addTrees(id).setAcl(name(id));
      }
      Attributes attributes = Attributes.of(inode.build());
      fixture.inodeCache.put(attributes);
      assertThat(fixture.inodeCache.lastAttributes(attributes.id())).isEqualTo(attributes);
    }
  }

  @Test
  void the_absence_of_a_name_has_a_time_of_its_own() {
    fixture.change(DIR, NAME, 0);
    assertThat(names.find(DIR, NAME).child()).isNull();
    fixture.now += 50;
    assertThat(names.find(DIR, NAME)).isNull();
  }

  @Test
  void the_stats_that_follow_a_listing_without_a_pause_use_it_however_long_they_take() {
    ListingState listing = cache.newListing();
    for (long id = 2; id < 1000; id++) {
      put(attributes(id, 1), listing);
    }
    for (long id = 2; id < 1000; id++) {
      fixture.now += 90;
      assertThat(fixture.inodeCache.attributes(new InodeId(id))).as("inode %d", id).isNotNull();
    }
  }

  @Test
  @Tag("extended")
  void what_a_listing_brings_is_there_for_the_stats_also_when_much_else_is_known() {
    int listed = 100_000; // find(1) reads so many names before it asks for attributes
    for (long id = 1_000_000; cache.hasRoom(); id++) {
      fixture.change(DIR, ByteString.copyFromUtf8(id + "x".repeat(240)), id);
    }
    ListingState listing = cache.newListing();
    for (long id = 2; id < listed; id++) {
      fixture.putPage(DIR, List.of(entry(name(id), id)), listing);
    }
    int lost = 0;
    for (long id = 2; id < listed; id++) {
      lost += names.find(DIR, name(id)) == null ? 1 : 0;
      lost += fixture.inodeCache.attributes(new InodeId(id)) == null ? 1 : 0;
    }
    assertThat(lost).isZero();
  }

  private static ByteString name(long id) {
    return ByteString.copyFromUtf8("f" + id);
  }

  @Test
  void an_entry_of_a_listing_is_used_beyond_its_time_only_once() {
    ListingState listing = cache.newListing();
    put(attributes(5, 1), listing);
    put(attributes(6, 1), listing);
    fixture.now += 90;
    assertThat(fixture.inodeCache.attributes(new InodeId(6))).isNotNull();
    fixture.now += 90;
    assertThat(fixture.inodeCache.attributes(new InodeId(5))).isNotNull();
    assertThat(fixture.inodeCache.attributes(new InodeId(5))).isNull();
  }

  @Test
  void who_looks_up_a_name_that_was_handed_out_a_moment_ago_follows_its_listing_once() {
    ListingState listing = cache.newListing();
    fixture.putPage(DIR, List.of(entry(NAME, 5)), listing);
    assertThat(cache.slowListingOf(DIR, NAME)).as("it is known").isNull();
    fixture.now += 150;
    assertThat(cache.slowListingOf(DIR, NAME)).isSameAs(listing);

    fixture.putPage(DIR, List.of(entry(NAME, 5)), listing);
    cache.touch(listing);
    assertThat(names.find(DIR, NAME)).isNotNull();
    fixture.now += 150;
    assertThat(cache.slowListingOf(DIR, NAME)).as("it is polled").isNull();
  }

  @Test
  void what_a_listing_has_brought_stays_to_be_used_when_it_is_handed_out() {
    ListingState listing = cache.newListing();
    put(attributes(5, 1), listing);
    fixture.now += 60;
    assertThat(fixture.inodeCache.peekAttributes(new InodeId(5))).isNotNull();
    fixture.now += 60;
    assertThat(fixture.inodeCache.peekAttributes(new InodeId(5))).isNotNull();
    assertThat(fixture.inodeCache.attributes(new InodeId(5))).isNotNull();
    assertThat(fixture.inodeCache.peekAttributes(new InodeId(5))).isNull();
  }

  @Test
  void attributes_that_a_listing_has_not_brought_are_asked_for_page_by_page_and_once() {
    List<InodeId> first = List.of(new InodeId(1), new InodeId(2));
    List<InodeId> second = List.of(new InodeId(3), new InodeId(4));
    ListingState listing = cache.newListing();
    listing.addMissing(first);
    listing.addMissing(second);
    assertThat(listing.takeBatchWith(new InodeId(3))).isEqualTo(second);
    assertThat(listing.takeBatchWith(new InodeId(4))).isEmpty();
    assertThat(listing.takeBatchWith(new InodeId(1))).isEqualTo(first);
  }

  @Test
  void after_a_pause_a_listing_counts_no_more() {
    ListingState listing = cache.newListing();
    put(attributes(5, 1), listing);
    fixture.now += 101;
    assertThat(fixture.inodeCache.attributes(new InodeId(5))).isNull();
  }
}
