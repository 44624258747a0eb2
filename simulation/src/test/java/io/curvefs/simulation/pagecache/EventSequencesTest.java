package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.Delay.NEW_LENGTH;
import static io.curvefs.simulation.pagecache.Delay.NOTIFICATION;
import static io.curvefs.simulation.pagecache.Delay.REPLY;
import static io.curvefs.simulation.pagecache.Delay.REQUEST;
import static io.curvefs.simulation.pagecache.Delay.SERVER;
import static io.curvefs.simulation.pagecache.Delay.ZEROED_PAGE;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.APPEND;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.LIST;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.OPEN;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.READ;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.READ_END;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.REMOTE_APPEND;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.REMOTE_TRUNCATE;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.STAT;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.TIMEOUT;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.TRUNCATE;
import static io.curvefs.simulation.pagecache.OneFileHost.Event.WRITE;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.simulation.pagecache.EventSequence.Bounds;
import io.curvefs.simulation.pagecache.OneFileHost.Event;
import io.curvefs.simulation.pagecache.OneFileHost.Start;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Runs all short sequences of events, in all their interleavings, on the real {@code PageCache} and
 * both simulated kernels. No reader may get zeros in place of data, or data or a length from before
 * its open, and no truncate may be undone. A failure prints its sequence.
 *
 * <p>The number of sequences grows about tenfold with each event or stall, so the longer ones use
 * only the events and delays of one subject.
 */
@Tag("extended")
class EventSequencesTest {
  private static final List<Event> ALL_EVENTS = List.of(Event.values());
  private static final Set<Delay> ALL_DELAYS = EnumSet.allOf(Delay.class);

  @ParameterizedTest
  @EnumSource
  void any_two_events_with_a_stall(Start start) {
    check(new Bounds(start, eachTwice(), 2, 1, ALL_DELAYS));
  }

  @Test
  void an_open_after_a_truncation_beside_an_older_reader() {
    allOrders(Start.LONG, 1, ALL_DELAYS, REMOTE_TRUNCATE, OPEN, READ, READ_END);
  }

  @Test
  void two_opens_after_a_truncation_of_a_closed_file() {
    allOrders(Start.CLOSED, 1, ALL_DELAYS, REMOTE_TRUNCATE, OPEN, OPEN, READ);
    allOrders(Start.CLOSED, 1, Set.of(REPLY), WRITE, REMOTE_TRUNCATE, STAT, OPEN);
  }

  @Test
  void an_open_after_a_local_write_and_a_truncation() {
    allOrders(Start.SHORT, 1, Set.of(REPLY), WRITE, REMOTE_TRUNCATE, OPEN, READ, READ_END);
  }

  @Test
  void an_open_that_waits_too_long_for_a_shorter_length() {
    allOrders(Start.LONG, 1, ALL_DELAYS, REMOTE_TRUNCATE, OPEN, TIMEOUT, READ);
    allOrders(Start.LONG, 1, Set.of(REPLY), REMOTE_TRUNCATE, OPEN, OPEN, TIMEOUT, READ);
  }

  @Test
  void an_open_of_a_file_that_shrinks_and_grows() {
    allOrders(
        Start.LONG,
        2,
        Set.of(REQUEST, NEW_LENGTH),
        REMOTE_TRUNCATE,
        REMOTE_APPEND,
        REMOTE_APPEND,
        OPEN);
  }

  @Test
  void two_opens_of_a_file_that_grows_and_shrinks() {
    allOrders(Start.SHORT, 1, ALL_DELAYS, REMOTE_APPEND, REMOTE_TRUNCATE, OPEN, OPEN);
  }

  @Test
  void a_local_truncate_beside_an_extension() {
    allOrders(Start.SHORT, 2, Set.of(SERVER, NOTIFICATION), REMOTE_APPEND, STAT, TRUNCATE, TIMEOUT);
  }

  @Test
  void attributes_of_a_log_that_is_read_and_appended_to() {
    for (Start start : List.of(Start.LOG, Start.MOVED_APPEND)) {
      for (Event request : List.of(STAT, LIST)) {
        allOrders(start, 2, Set.of(REQUEST, ZEROED_PAGE), READ_END, request, APPEND);
      }
    }
  }

  @Test
  void an_open_after_an_append_that_another_open_has_overtaken() {
    allOrders(Start.MOVED_APPEND, 1, ALL_DELAYS, APPEND, OPEN, STAT);
  }

  @Test
  void a_log_of_two_hosts_after_a_restart() {
    allOrders(Start.INHERITED_LOG, 1, ALL_DELAYS, READ_END, REMOTE_APPEND, STAT);
  }

  @ParameterizedTest
  @EnumSource
  @Tag("long")
  void any_two_events_with_two_stalls(Start start) {
    check(new Bounds(start, eachTwice(), 2, 2, ALL_DELAYS));
  }

  @ParameterizedTest
  @EnumSource
  @Tag("long")
  void any_three_events_with_a_stall(Start start) {
    check(new Bounds(start, eachTwice(), 3, 1, ALL_DELAYS));
  }

  @Test
  @Tag("long")
  void a_stat_that_overtakes_the_reply_to_an_append() {
    allOrders(
        Start.LOG, 3, Set.of(REQUEST, SERVER, REPLY, ZEROED_PAGE), READ_END, APPEND, APPEND, STAT);
  }

  private static List<Event> eachTwice() {
    return Stream.concat(ALL_EVENTS.stream(), ALL_EVENTS.stream()).toList();
  }

  private static void allOrders(Start start, int stallsMax, Set<Delay> delays, Event... events) {
    check(new Bounds(start, List.of(events), events.length, stallsMax, delays));
  }

  private static void check(Bounds bounds) {
    for (boolean isOld : List.of(false, true)) {
      assertThat(EventSequence.runAll(bounds, isOld)).as("sequences").isGreaterThan(1);
    }
  }
}
