package io.curvefs.client.file;

import java.io.IOException;

/** A read, write or flush that the callee runs at the right moment. */
@FunctionalInterface
public interface IoAction {
  void run() throws IOException;
}
