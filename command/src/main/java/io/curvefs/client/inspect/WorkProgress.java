package io.curvefs.client.inspect;

/** Hears how far long work has come, on the thread that began it. */
@FunctionalInterface
public interface WorkProgress {
  WorkProgress NONE = (task, done, total) -> {};

  /**
   * @param task what is being counted, such as "checking files"
   * @param total about; 0: not known
   */
  void show(String task, long done, long total);
}
