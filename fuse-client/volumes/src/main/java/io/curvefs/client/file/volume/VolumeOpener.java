package io.curvefs.client.file.volume;

import io.curvefs.space.device.BlockDevice;
import java.io.IOException;
import java.time.Duration;

/** Opens volumes of the file system. */
@FunctionalInterface
public interface VolumeOpener {
  /**
   * Opens a volume and verifies its identity. The caller closes it.
   *
   * @param operationTimeout the timeout of each operation
   * @throws IOException if the volume is unusable; the message names the volume and the fix
   */
  BlockDevice open(int number, Duration operationTimeout) throws IOException;
}
