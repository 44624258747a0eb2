package io.curvefs.e2e.consistency;

/** The process of a metaserver, the object store or a mount. */
interface Node {
  /** Returns when it serves. */
  void start();

  /** SIGKILL. Does nothing if it is not running. */
  void kill();

  void signal(String name);
}
