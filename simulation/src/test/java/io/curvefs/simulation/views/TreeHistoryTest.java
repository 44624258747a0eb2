package io.curvefs.simulation.views;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.simulation.views.TreeHistory.Period;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class TreeHistoryTest {
  private final TreeHistory history = new TreeHistory();
  private final TreeHistory.Lane first = history.newLane();
  private final TreeHistory.Lane second = history.newLane();

  @Test
  void a_later_change_needs_every_change_that_was_acknowledged_before_it() {
    change(first, "a/0.1");
    change(second, "b/1.1");

    require(0);
    require(0, "a/0.1");
    require(0, "a/0.1", "b/1.1");
    assertThatThrownBy(() -> require(0, "b/1.1")).hasMessageContaining("other entries");
    assertThatThrownBy(() -> require(history.now(), "a/0.1")).hasMessageContaining("other entries");
  }

  @Test
  void a_move_with_an_unknown_outcome_shows_the_entry_exactly_once() {
    change(first, "a/0.1");
    first.start(tree("b/0.1"));

    require(history.now(), "a/0.1");
    require(history.now(), "b/0.1");
    assertThatThrownBy(() -> require(history.now())).hasMessageContaining("other entries");
    assertThatThrownBy(() -> require(0, "a/0.1", "b/0.1")).hasMessageContaining("never existed");
  }

  private static void change(TreeHistory.Lane lane, String path) {
    lane.start(tree(path));
    lane.acknowledge();
  }

  private void require(long since, String... paths) {
    history.requireExisted("a view", tree(paths), new Period(since, history.now()));
  }

  private static SortedMap<String, String> tree(String... paths) {
    SortedMap<String, String> tree = new TreeMap<>();
    Stream.of(paths).forEach(path -> tree.put(path, TreeHistory.DIRECTORY));
    return tree;
  }
}
