package io.curvefs.client.cli;

import io.curvefs.client.inspect.WorkProgress;
import io.curvefs.client.terminal.LiveBar;
import io.curvefs.client.terminal.LiveProgress;

/**
 * Shows the tasks of a long command one after the other: each as a bar on a terminal if its end is
 * known, else as a count. For one thread.
 */
final class TaskBars implements WorkProgress, AutoCloseable {
  private final LiveProgress count = new LiveProgress();
  private LiveBar bar = LiveBar.NONE;
  private String current = "";

  @Override
  public void show(String task, long done, long total) {
    if (!task.equals(current)) {
      clear();
      current = task;
      bar = total > 0 ? LiveBar.ofSteps(task, total) : LiveBar.NONE;
    }
    if (bar.isShown()) {
      bar.show(done, "");
    } else {
      count.show(task + ": " + done + (total >= done && total > 0 ? " of " + total : ""));
    }
  }

  @Override
  public void close() {
    clear();
  }

  /** Frees the line for what is printed; the next task has a new one. */
  void clear() {
    bar.close();
    bar = LiveBar.NONE;
    current = "";
    count.close();
  }
}
