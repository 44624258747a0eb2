package io.curvefs.client.tree;

import java.io.IOException;

/** The work of one tree command. */
@FunctionalInterface
public interface TreeJob {
  /**
   * Does the work, checking the permissions of {@link TreeJobContext#caller}. An exception ends the
   * job and is reported to the command.
   */
  void run(TreeJobContext job) throws IOException;
}
