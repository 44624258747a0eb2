package io.curvefs.metaserver.backup;

import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.proto.BackupManifest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/**
 * The format of a manifest object, fixed by a golden test: {@code CURVEFSM}, the version, a length,
 * a CRC32C and a {@link BackupManifest}. Numbers are 4 bytes, big-endian.
 */
final class BackupManifestCodec {
  private static final long MAGIC =
      ByteBuffer.wrap("CURVEFSM".getBytes(StandardCharsets.US_ASCII)).getLong();
  private static final int VERSION = 1;
  private static final int HEADER_BYTES = 20;

  private BackupManifestCodec() {}

  static ByteBuffer encode(BackupManifest manifest) {
    byte[] message = manifest.toByteArray();
    return ByteBuffer.allocate(HEADER_BYTES + message.length)
        .putLong(MAGIC)
        .putInt(VERSION)
        .putInt(message.length)
        .putInt(BackupFormat.checksum(message))
        .put(message)
        .flip();
  }

  static void requireValidSize(long bytes, String key) throws IOException {
    if (bytes < HEADER_BYTES || bytes > BackupFormat.FRAME_BYTES_MAX) {
      throw damaged(key);
    }
  }

  static BackupManifest decode(ByteBuffer object, String key) throws IOException {
    requireValidSize(object.remaining(), key);
    if (object.getLong() != MAGIC) {
      throw damaged(key);
    }
    int version = object.getInt();
    if (version != VERSION) {
      throw new IOException(
          "%s has format %d, but this curvefs reads format %d: use the version that wrote it, or a newer one"
              .formatted(key, version, VERSION));
    }
    int length = object.getInt();
    int checksum = object.getInt();
    byte[] message = new byte[object.remaining()];
    object.get(message);
    if (length != message.length || checksum != BackupFormat.checksum(message)) {
      throw damaged(key);
    }
    try {
      return BackupManifest.parseFrom(message);
    } catch (InvalidProtocolBufferException e) {
      throw damaged(key);
    }
  }

  private static IOException damaged(String key) {
    return new IOException(key + " is damaged: use another backup");
  }
}
