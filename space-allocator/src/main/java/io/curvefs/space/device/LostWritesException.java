package io.curvefs.space.device;

import java.io.IOException;

/** Writes were acknowledged and may be gone: they must be written again. */
public final class LostWritesException extends IOException {
  private static final long serialVersionUID = 1;

  /** Takes the device's name. */
  public LostWritesException(String device) {
    super(
        device
            + ": unflushed writes may be lost (the connection to its server broke, or a flush"
            + " failed). Write them again.");
  }
}
