package io.curvefs.simulation.pagecache;

import java.util.ArrayList;
import java.util.List;

/** Leads the repeated runs of a deterministic program through all its choices, depth first. */
final class Choices {
  private final List<Choice> path = new ArrayList<>();
  private int made;

  private record Choice(int taken, int options) {}

  /** Returns a number from 0 to one less than the number of options. */
  int choose(int options) {
    if (made == path.size()) {
      path.add(new Choice(0, options));
    }
    Choice choice = path.get(made++);
    if (choice.options != options) {
      throw new IllegalStateException("the same choices have led to another state");
    }
    return choice.taken;
  }

  /** Prepares the next run, or returns false if all have been made. */
  boolean advance() {
    made = 0;
    while (!path.isEmpty()) {
      Choice last = path.remove(path.size() - 1);
      if (last.taken + 1 < last.options) {
        path.add(new Choice(last.taken + 1, last.options));
        return true;
      }
    }
    return false;
  }
}
