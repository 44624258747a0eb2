package io.curvefs.simulation;

import java.util.List;

/**
 * Operations on a simulated file system, and the checks of their results. One instance lasts for a
 * run and is shared by all hosts, so its fields can hold a model that survives their crashes. It
 * needs no locks: other tasks run only while it waits.
 *
 * <p>Workloads share the file system, and each stays in its own directory. The methods are called
 * in the order in which they appear here; all but {@link #actors} run in the driver. Any exception
 * is a violation.
 */
public interface Workload {
  /** One thread of an application on a host. It may be killed or suspended in any wait. */
  @FunctionalInterface
  interface Actor {
    /**
     * Performs one operation. It is called in a loop, with short pauses, during the faults and a
     * few more times once {@link Scenario#isHealthy}.
     */
    void step() throws Exception;
  }

  /** Whether the model allows a write-back journal to be lost for good. */
  default boolean toleratesLostData() {
    return true;
  }

  /** Prepares the file system through {@link Scenario#observer}, before any fault. */
  default void setUp() throws Exception {}

  /** Returns the actors for a host. Called in its new process each time that it has mounted. */
  List<Actor> actors(SimulatedMount mount);

  /** Checks what must always hold. Called about once a second until clean-up. Must not wait. */
  default void checkInvariants() throws Exception {}

  /** Waits until the faults that the workload itself injects have ended. */
  default void awaitOwnFaults() throws Exception {}

  /** Checks the final state. The faults have stopped, and all actors have finished. */
  default void check() throws Exception {}

  /** Deletes what the workload has created, and closes its files. The hosts are still mounted. */
  default void cleanUp() throws Exception {}

  /**
   * Waits for and checks what must follow the clean-up of all workloads. The hosts have unmounted.
   * Afterwards the file system is deleted, and the bucket must become empty.
   */
  default void checkReclaimed() throws Exception {}
}
