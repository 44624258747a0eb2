package io.curvefs.space.format;

import java.util.UUID;

/**
 * Identifies a volume.
 *
 * @param fileSystem the file system that owns the volume
 * @param number the volume's number in its file system
 * @param volume the volume's UUID, which changes with each format
 */
public record VolumeIdentity(UUID fileSystem, int number, UUID volume) {

  @Override
  public String toString() {
    return "volume " + number + " (" + volume + ") of file system " + fileSystem;
  }
}
