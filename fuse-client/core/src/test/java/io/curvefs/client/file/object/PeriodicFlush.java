package io.curvefs.client.file.object;

import java.time.Duration;

/** Runs one tick of a file's periodic flush, as if its data were old. */
public final class PeriodicFlush {
  private PeriodicFlush() {}

  public static void tick(ObjectBackedFileIo file) {
    file.flushOlderThan(Duration.ZERO);
  }
}
