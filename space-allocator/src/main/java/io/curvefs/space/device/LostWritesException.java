package io.curvefs.space.device;

import java.io.IOException;

/** Thrown when acknowledged writes may have been lost. They must be written again. */
public final class LostWritesException extends IOException {
  private static final long serialVersionUID = 1;

  public LostWritesException(String device) {
    super(
        device
            + ": unflushed writes may be lost (the connection to its server broke, or a flush"
            + " failed). Write them again.");
  }
}
