package io.curvefs.client.meta;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.lease.HeldLeases;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.time.Duration;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class DirectoryCacheTest {
  private static final Duration KEPT = Duration.ofMinutes(1);
  private static final InodeId DIRECTORY = new InodeId(7);
  private static final Dentry FILE = Dentry.newBuilder().setChild(9).build();
  private static final GroupId GROUP = new GroupId(1);
  private static final long VERSION = 3;

  private long now = 1_000_000_000_000L;
  private int pages;
  private boolean isLeased = true;
  private final TreeSet<Integer> numbers = new TreeSet<>();
  private final HeldLeases leases = new HeldLeases(() -> now);
  private @Nullable Runnable whileListing;
  private final DirectoryCache names = new DirectoryCache(this::list, KEPT, 1000, () -> now);

  private MetaClient.ReadResponse list(InodeId directory, ByteString after, int max) {
    pages++;
    HeldLeases.LeaseStamp question = leases.stamp(GROUP);
    ReadReply.Builder page =
        ReadReply.newBuilder()
            .addInodes(Inode.newBuilder().setId(directory.value()).setVersion(VERSION))
            .setLease(isLeased ? 1 : 0);
    numbers.stream()
        .map(DirectoryCacheTest::name)
        .filter(name -> name.toStringUtf8().compareTo(after.toStringUtf8()) > 0)
        .limit(max)
        .forEach(
            name -> page.addEntries(DirectoryEntry.newBuilder().setName(name).setDentry(FILE)));
    if (whileListing != null) {
      whileListing.run();
    }
    return new MetaClient.ReadResponse(
        page.setEnd(page.getEntriesCount() < max).build(), question, Set.of());
  }

  private static Attributes version(long version) {
    return Attributes.of(Inode.newBuilder().setId(DIRECTORY.value()).setVersion(version).build());
  }

  private NamespaceClient.@Nullable DirectoryPage page(ByteString after) {
    return names.page(DIRECTORY, after, version(VERSION));
  }

  /** Lists the directory whole. */
  private void list(boolean isWalk) {
    DirectoryCache.PageRequest asked = names.beginPage(DIRECTORY, ByteString.EMPTY, isWalk);
    names.addPage(asked, list(DIRECTORY, ByteString.EMPTY, 1000));
  }

  private static ByteString name(int number) {
    return ByteString.copyFromUtf8("%06d".formatted(number));
  }

  private boolean isAbsent(ByteString name) {
    MetadataCache.LookupResult found = names.find(DIRECTORY, name);
    return found != null && found.child() == null;
  }

  private void lease() {
    leases.useSession(new SessionId(1));
    leases.accept(new SessionId(1), GROUP, 1, now + Duration.ofHours(1).toNanos());
  }

  private void lookUp(int times) {
    for (int i = 0; i < times; i++) {
      names.prefetchOnMiss(DIRECTORY);
      names.countLookup(DIRECTORY);
    }
  }

  @Test
  void of_a_directory_that_was_listed_whole_it_is_known_which_names_there_are_not() {
    lease();
    numbers.add(1);
    lookUp(DirectoryCache.FIRST_PAGE_COST);
    assertThat(isAbsent(name(2))).isFalse();
    lookUp(1);
    assertThat(isAbsent(name(2))).isTrue();
    assertThat(isAbsent(name(1))).isFalse();

    names.changed(DIRECTORY, name(2), FILE);
    assertThat(isAbsent(name(2))).isFalse();
    leases.invalidate(DIRECTORY);
    assertThat(isAbsent(name(3))).as("another mount has changed it").isFalse();
  }

  @Test
  void a_name_made_here_while_the_directory_is_listed_is_not_absent() {
    lease();
    whileListing = () -> names.changed(DIRECTORY, name(5), FILE);
    lookUp(DirectoryCache.FIRST_PAGE_COST + 1);
    assertThat(isAbsent(name(4))).isTrue();
    assertThat(isAbsent(name(5))).isFalse();
  }

  @Test
  void a_name_made_here_before_the_directory_is_listed_is_absent_if_another_has_removed_it() {
    lease();
    lookUp(1);
    names.changed(DIRECTORY, name(5), FILE);
    lookUp(DirectoryCache.FIRST_PAGE_COST);
    assertThat(isAbsent(name(5))).isTrue();
  }

  @Test
  void lookups_during_a_page_ask_for_no_other() {
    lease();
    whileListing = () -> lookUp(3 * DirectoryCache.PAGE_COST);
    lookUp(DirectoryCache.FIRST_PAGE_COST + 1);
    assertThat(pages).isEqualTo(1);
    assertThat(isAbsent(name(4))).isTrue();
  }

  @Test
  void a_name_removed_here_while_the_directory_is_listed_is_absent() {
    lease();
    numbers.add(5);
    whileListing = () -> names.changed(DIRECTORY, name(5), null);
    lookUp(DirectoryCache.FIRST_PAGE_COST + 1);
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
    names.changed(DIRECTORY, name(70), null);
    names.changed(DIRECTORY, name(200), FILE);

    NamespaceClient.DirectoryPage page = page(name(49));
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
    names.changed(DIRECTORY, name(2), FILE);
    assertThat(page(ByteString.EMPTY).entries()).hasSize(2);
    assertThat(isAbsent(name(3))).as("another mount may have made it").isFalse();
    now += KEPT.toNanos();
    assertThat(page(ByteString.EMPTY)).isNull();
  }

  @Test
  void a_directory_that_was_walked_ahead_is_listed_anew_once_there_is_news_of_it() {
    isLeased = false;
    list(true);
    assertThat(names.page(DIRECTORY, ByteString.EMPTY, version(VERSION + 1))).isNull();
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
    names.changed(DIRECTORY, name(1), FILE);
    long between = names.changeCount(DIRECTORY);
    names.renamed(DIRECTORY, name(1), DIRECTORY, name(2), FILE);
    assertThat(Set.of(before, between, names.changeCount(DIRECTORY))).hasSize(3);
  }

  @Test
  void a_page_counts_no_more_when_the_directory_has_begun_anew_meanwhile() {
    lease();
    isLeased = false;
    lookUp(DirectoryCache.FIRST_PAGE_COST + 1);
    isLeased = true;
    now += KEPT.toNanos() + 1;
    whileListing =
        () -> {
          whileListing = null;
          names.changed(DIRECTORY, name(5), FILE);
          now += KEPT.toNanos() + 1;
          names.beginPage(DIRECTORY, ByteString.EMPTY, false); // begins anew, and forgets the name
        };
    lookUp(DirectoryCache.PAGE_COST + 1);
    assertThat(isAbsent(name(5))).isFalse();
  }

  @Test
  void a_directory_is_listed_in_pages_that_cost_as_much_as_the_lookups_before() {
    lease();
    for (int i = 0; i < 1000; i++) {
      numbers.add(i);
    }
    lookUp(DirectoryCache.FIRST_PAGE_COST + 1);
    assertThat(pages).isEqualTo(1);
    lookUp(10 * (DirectoryCache.PAGE_COST + 1));
    assertThat(pages).as("64, 256, 256, 256 and the rest").isEqualTo(5);
  }

  @Test
  void without_a_lease_it_is_listed_again_once_its_names_are_forgotten() {
    isLeased = false;
    lookUp(100);
    assertThat(pages).isEqualTo(1);
    now += KEPT.toNanos() + 1;
    lookUp(100);
    assertThat(pages).isEqualTo(2);
    assertThat(isAbsent(name(2))).isFalse();
  }
}
