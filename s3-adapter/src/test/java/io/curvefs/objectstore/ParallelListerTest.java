package io.curvefs.objectstore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.PrefixListing.Page;
import io.curvefs.objectstore.PrefixListing.Position;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableSet;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

@Timeout(120)
class ParallelListerTest {
  private static final String PREFIX = "data/";
  private static final int KEYS = 40_000;
  private static final int THREADS = 8;

  enum Layout {
    NUMBERED(i -> "train/img_%08d.jpg".formatted(i)),
    UNPADDED(i -> i + ".json"),
    HASHED(i -> Long.toHexString(i * 0x9E3779B97F4A7C15L)),
    CLASSES(i -> "n%08d/n%08d_%d.JPEG".formatted(i / 1300 * 7919, i / 1300 * 7919, i)),
    NON_ASCII(i -> "😀" + (char) (0x4E00 + i / 200) + (char) (0x4E00 + i % 200));

    @SuppressWarnings("ImmutableEnumChecker") // the functions have no state
    final IntFunction<String> key;

    Layout(IntFunction<String> key) {
      this.key = key;
    }
  }

  private NavigableSet<String> keys = new ConcurrentSkipListSet<>();
  private final AtomicInteger requests = new AtomicInteger();

  private void fill(IntFunction<String> key) {
    for (int i = 0; i < KEYS; i++) {
      keys.add(PREFIX + key.apply(i));
    }
  }

  private Page page(Position from, int limit) {
    requests.incrementAndGet();
    List<SourceObject> objects = new ArrayList<>();
    for (String key : keys.tailSet(from.after() + from.token(), false)) {
      if (objects.size() == limit) {
        return new Page(objects, new Position("", objects.get(limit - 1).key()));
      }
      objects.add(new SourceObject(key, 1, "etag", "", Instant.EPOCH, false, false));
    }
    return new Page(objects, null);
  }

  private static List<String> list(PrefixListing listing) throws IOException {
    List<String> found = Collections.synchronizedList(new ArrayList<>());
    new ParallelLister(listing, PREFIX, THREADS)
        .run(page -> page.forEach(object -> found.add(object.key())));
    Collections.sort(found);
    return found;
  }

  private static void await(CountDownLatch latch) {
    try {
      assertThat(latch.await(60, TimeUnit.SECONDS)).as("pages in flight").isTrue();
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  @ParameterizedTest
  @EnumSource
  @Tag("extended")
  void each_key_is_listed_once_with_several_pages_in_flight(Layout layout) throws IOException {
    fill(layout.key);
    CountDownLatch inFlight = new CountDownLatch(4);

    List<String> found =
        list(
            (from, limit) -> {
              if (!from.token().isEmpty()) { // the first four such pages wait for each other
                inFlight.countDown();
                await(inFlight);
              }
              return page(from, limit);
            });

    assertThat(found).isEqualTo(List.copyOf(keys));
    int probesMax = 16 * THREADS + KEYS / 500;
    // Each probe may start a cursor, whose last page is partial.
    assertThat(requests.get()).isLessThanOrEqualTo(KEYS / 1000 + 1 + 2 * probesMax);
  }

  @Test
  void a_store_that_sorts_directories_first_loses_no_key() throws IOException {
    keys = new ConcurrentSkipListSet<>(Comparator.comparing(key -> key.replace('/', '\1')));
    fill(i -> "d%02d%c%03d".formatted(i / 2000, "-./0".charAt(i % 4), i % 2000));

    assertThat(list(this::page).stream().distinct().toList())
        .isEqualTo(keys.stream().sorted().toList());
  }

  @Test
  @Tag("extended")
  void deleting_the_keys_at_which_cursors_began_loses_no_other_key() throws IOException {
    fill(Layout.NUMBERED.key);
    List<String> all = List.copyOf(keys);

    List<String> found =
        list(
            (from, limit) -> {
              Page page = page(from, limit);
              if (limit == 1 && !page.objects().isEmpty()) {
                keys.remove(page.objects().get(0).key());
              }
              return page;
            });

    assertThat(new ConcurrentSkipListSet<>(found).containsAll(keys)).isTrue();
    assertThat(new ConcurrentSkipListSet<>(all).containsAll(found)).isTrue();
  }

  @Test
  void a_store_that_ignores_or_rejects_a_start_key_is_listed_in_sequence() throws IOException {
    fill(Layout.NUMBERED.key);

    assertThat(list((from, limit) -> page(new Position("", from.token()), limit)))
        .isEqualTo(List.copyOf(keys));
    assertThat(
            list(
                (from, limit) -> {
                  if (!from.after().isEmpty()) {
                    throw new ObjectStoreException(ObjectStoreException.Kind.REJECTED, "no");
                  }
                  return page(from, limit);
                }))
        .isEqualTo(List.copyOf(keys));
  }

  @Test
  void a_listing_that_does_not_advance_fails() {
    fill(Layout.NUMBERED.key);

    assertThatThrownBy(() -> list((from, limit) -> page(Position.after(""), limit)))
        .hasMessageContaining("does not advance");
    assertThatThrownBy(() -> list((from, limit) -> new Page(List.of(), new Position("", "same"))))
        .hasMessageContaining("does not advance");
  }

  @Test
  void a_failed_page_or_consumer_fails_the_listing() {
    fill(Layout.NUMBERED.key);

    assertThatThrownBy(
            () ->
                list(
                    (from, limit) -> {
                      if (requests.get() > 20) {
                        throw new ObjectStoreException(ObjectStoreException.Kind.OVERLOADED, "503");
                      }
                      return page(from, limit);
                    }))
        .hasMessage("503");
    assertThatThrownBy(
            () ->
                new ParallelLister(this::page, PREFIX, THREADS)
                    .run(
                        page -> {
                          throw new IOException("full");
                        }))
        .hasMessage("full");
  }
}
