package io.curvefs.client.inspect;

/** Receives the progress of a long operation, on the thread that started it. */
@FunctionalInterface
public interface TaskProgressListener {
  TaskProgressListener NONE = (task, done, total) -> {};

  /**
   * Reports progress.
   *
   * @param task what is being counted, such as "checking files"
   * @param total an estimate; 0 if unknown
   */
  void show(String task, long done, long total);
}
