package io.curvefs.metaserver.backup;

import io.curvefs.proto.BackupManifest;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;

/** Reads the parts of a backup in order, with one part in memory. Not thread-safe. */
final class PartInputStream extends InputStream {
  private final BucketBackups bucket;
  private final String name;
  private final BackupManifest manifest;
  private ByteBuffer part = ByteBuffer.allocate(0);
  private int nextPart;

  PartInputStream(BucketBackups bucket, String name, BackupManifest manifest) {
    this.bucket = bucket;
    this.name = name;
    this.manifest = manifest;
  }

  @Override
  public int read() throws IOException {
    return fill() ? Byte.toUnsignedInt(part.get()) : -1;
  }

  @Override
  public int read(byte[] into, int offset, int length) throws IOException {
    if (length > 0 && !fill()) {
      return -1;
    }
    int count = Math.min(length, part.remaining());
    part.get(into, offset, count);
    return count;
  }

  private boolean fill() throws IOException {
    long bytesLeft = manifest.getBytes() - (long) nextPart * manifest.getPartBytes();
    if (!part.hasRemaining() && bytesLeft > 0) {
      part =
          bucket.get(
              bucket.partKey(name, nextPart), (int) Math.min(bytesLeft, manifest.getPartBytes()));
      nextPart++;
    }
    return part.hasRemaining();
  }
}
