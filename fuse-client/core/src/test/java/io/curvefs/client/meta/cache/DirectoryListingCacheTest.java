package io.curvefs.client.meta.cache;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.time.Duration;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class DirectoryListingCacheTest {
  private static final Duration KEPT = Duration.ofMinutes(1);
  private static final InodeId DIRECTORY = new InodeId(7);
  private static final long FILE = 9;
  private static final long VERSION = 3;

  private int pages;
  private boolean isLeased = true;
  private final TreeSet<Integer> numbers = new TreeSet<>();
  private final CacheFixture fixture = new CacheFixture(KEPT, Duration.ZERO, 10_000);
  private final MetadataReadLeaseTracker leases = fixture.leases;
  private @Nullable Runnable whileListing;
  private final DirectoryListingCache names = fixture.names;

  private void list(ByteString after, int max, boolean isWalk) {
    pages++;
    try (DirectoryListingCache.DirectoryRead read = names.beginPage(DIRECTORY, after, isWalk)) {
      MetadataReadLeaseTracker.LeaseStamp question = leases.stamp(CacheFixture.GROUP);
      ReadReply.Builder page =
          ReadReply.newBuilder()
              .addInodes(Inode.newBuilder().setId(DIRECTORY.value()).setVersion(VERSION))
              .setLease(isLeased ? 1 : 0);
      numbers.stream()
          .map(DirectoryListingCacheTest::name)
          .filter(name -> name.toStringUtf8().compareTo(after.toStringUtf8()) > 0)
          .limit(max)
          .map(
              name ->
                  DirectoryEntry.newBuilder().setName(name).setDentry(CacheFixture.dentry(FILE)))
          .forEach(page::addEntries);
      if (whileListing != null) {
        whileListing.run();
      }
      page.setEnd(page.getEntriesCount() < max);
      fixture.cache.putPage(
          read, new ReadResponse(page.build(), question, Set.of()), null, true, 0);
    }
  }

  private @Nullable DirectoryPage page(ByteString after) {
    return names.page(DIRECTORY, after, VERSION);
  }

  /** Lists the directory whole. */
  private void list(boolean isWalk) {
    list(ByteString.EMPTY, 1000, isWalk);
  }

  private static ByteString name(int number) {
    return ByteString.copyFromUtf8("%06d".formatted(number));
  }

  private boolean isAbsent(ByteString name) {
    LookupResult found = names.find(DIRECTORY, name);
    return found != null && found.child() == null;
  }

  private void lease() {
    fixture.lease(1);
  }

  private void lookUp(int times) {
    for (int i = 0; i < times; i++) {
      names.prefetchOnMiss(DIRECTORY, (directory, after, max) -> list(after, max, false));
      try (DirectoryListingCache.DirectoryRead read = names.beginLookup(DIRECTORY)) {
        read.countLookup();
      }
    }
  }

  @Test
  void of_a_directory_that_was_listed_whole_it_is_known_which_names_there_are_not() {
    lease();
    numbers.add(1);
    lookUp(DirectoryListingCache.FIRST_PAGE_COST);
    assertThat(isAbsent(name(2))).isFalse();
    lookUp(1);
    assertThat(isAbsent(name(2))).isTrue();
    assertThat(isAbsent(name(1))).isFalse();

    fixture.change(DIRECTORY, name(2), FILE);
    assertThat(isAbsent(name(2))).isFalse();
    leases.invalidate(DIRECTORY);
    assertThat(isAbsent(name(3))).as("another mount has changed it").isFalse();
  }

  @Test
  void a_name_made_here_while_the_directory_is_listed_is_not_absent() {
    lease();
    whileListing = () -> fixture.change(DIRECTORY, name(5), FILE);
    lookUp(DirectoryListingCache.FIRST_PAGE_COST + 1);
    assertThat(isAbsent(name(4))).isTrue();
    assertThat(isAbsent(name(5))).isFalse();
  }

  @Test
  void a_name_made_here_before_the_directory_is_listed_is_absent_if_another_has_removed_it() {
    lease();
    lookUp(1);
    fixture.change(DIRECTORY, name(5), FILE);
    lookUp(DirectoryListingCache.FIRST_PAGE_COST);
    assertThat(isAbsent(name(5))).isTrue();
  }

  @Test
  void lookups_during_a_page_ask_for_no_other() {
    lease();
    whileListing = () -> lookUp(3 * DirectoryListingCache.PAGE_COST);
    lookUp(DirectoryListingCache.FIRST_PAGE_COST + 1);
    assertThat(pages).isEqualTo(1);
    assertThat(isAbsent(name(4))).isTrue();
  }

  @Test
  void a_name_removed_here_while_the_directory_is_listed_is_absent() {
    lease();
    numbers.add(5);
    whileListing = () -> fixture.change(DIRECTORY, name(5), 0);
    lookUp(DirectoryListingCache.FIRST_PAGE_COST + 1);
    assertThat(isAbsent(name(5))).isTrue();
  }

  @Test
  void a_directory_that_was_listed_whole_is_listed_again_from_memory_with_what_was_made_since() {
    lease();
    for (int i = 0; i < 100; i++) {
      numbers.add(i);
    }
    assertThat(page(ByteString.EMPTY)).isNull();
    list(false);
    fixture.change(DIRECTORY, name(70), 0);
    fixture.change(DIRECTORY, name(200), FILE);

    DirectoryPage page = page(name(49));
    assertThat(page).isNotNull();
    assertThat(page.last()).isTrue();
    assertThat(page.entries()).hasSize(50).last().extracting("name").isEqualTo(name(200));
    leases.invalidate(DIRECTORY);
    assertThat(page(ByteString.EMPTY)).isNull();
  }

  @Test
  void a_directory_that_was_walked_ahead_is_listed_from_memory_for_its_time() {
    isLeased = false;
    numbers.add(1);
    list(false);
    assertThat(page(ByteString.EMPTY)).as("listed for itself").isNull();
    list(true);
    fixture.change(DIRECTORY, name(2), FILE);
    assertThat(page(ByteString.EMPTY).entries()).hasSize(2);
    assertThat(isAbsent(name(3))).as("another mount may have made it").isFalse();
    fixture.now += KEPT.toNanos();
    assertThat(page(ByteString.EMPTY)).isNull();
  }

  @Test
  void a_directory_that_was_walked_ahead_is_listed_anew_once_there_is_news_of_it() {
    isLeased = false;
    list(true);
    assertThat(names.page(DIRECTORY, ByteString.EMPTY, VERSION + 1)).isNull();
    assertThat(page(ByteString.EMPTY)).isNotNull();
    names.invalidate(DIRECTORY);
    assertThat(page(ByteString.EMPTY)).as("a change was not answered").isNull();

    lease();
    isLeased = true;
    list(true);
    leases.invalidate(DIRECTORY);
    assertThat(page(ByteString.EMPTY)).as("another mount has changed it").isNull();
  }

  @Test
  void what_is_changed_here_gives_a_directory_another_number() {
    long before = names.changeCount(DIRECTORY);
    fixture.change(DIRECTORY, name(1), FILE);
    long between = names.changeCount(DIRECTORY);
    names.renamed(
        DIRECTORY,
        name(1),
        DIRECTORY,
        name(2),
        CacheFixture.dentry(FILE),
        fixture.mutated(Set.of(DIRECTORY)));
    assertThat(Set.of(before, between, names.changeCount(DIRECTORY))).hasSize(3);
  }

  @Test
  void a_page_counts_no_more_when_the_directory_has_begun_anew_meanwhile() {
    lease();
    isLeased = false;
    lookUp(DirectoryListingCache.FIRST_PAGE_COST + 1);
    isLeased = true;
    fixture.now += KEPT.toNanos() + 1;
    whileListing =
        () -> {
          whileListing = null;
          fixture.change(DIRECTORY, name(5), FILE);
          fixture.now += KEPT.toNanos() + 1;
          names.beginPage(DIRECTORY, ByteString.EMPTY, false).close(); // begins anew
        };
    lookUp(DirectoryListingCache.PAGE_COST + 1);
    assertThat(isAbsent(name(5))).isFalse();
  }

  @Test
  void a_directory_is_listed_in_pages_that_cost_as_much_as_the_lookups_before() {
    lease();
    for (int i = 0; i < 1000; i++) {
      numbers.add(i);
    }
    lookUp(DirectoryListingCache.FIRST_PAGE_COST + 1);
    assertThat(pages).isEqualTo(1);
    lookUp(10 * (DirectoryListingCache.PAGE_COST + 1));
    assertThat(pages).as("64, 256, 256, 256 and the rest").isEqualTo(5);
  }

  @Test
  void without_a_lease_it_is_listed_again_once_its_names_are_forgotten() {
    isLeased = false;
    lookUp(100);
    assertThat(pages).isEqualTo(1);
    fixture.now += KEPT.toNanos() + 1;
    lookUp(100);
    assertThat(pages).isEqualTo(2);
    assertThat(isAbsent(name(2))).isFalse();
  }
}
