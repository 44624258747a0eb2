package io.curvefs.metaserver.raft;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;

/**
 * Reads and writes the format in which JRaft stores one message: its type name and its bytes, each
 * after its length. This class appends a CRC32C, which JRaft and earlier releases ignore, and
 * accepts their files without one.
 */
final class JRaftMessageFile {
  private JRaftMessageFile() {}

  static <T extends Message> T read(Path file, Parser<T> parser) throws IOException {
    if (!Files.exists(file)) {
      throw new DamagedDataException(file + " is missing");
    }
    byte[] content = Files.readAllBytes(file);
    ByteBuffer in = ByteBuffer.wrap(content);
    try {
      byte[] name = field(in);
      T message = parser.parseFrom(field(in));
      int checksum = Checksums.crc32c(ByteBuffer.wrap(content, 0, in.position()));
      if (Arrays.equals(name, typeName(message))
          && (!in.hasRemaining() || (in.remaining() == Integer.BYTES && in.getInt() == checksum))) {
        return message;
      }
      throw new DamagedDataException(file + " is corrupt");
    } catch (InvalidProtocolBufferException e) {
      throw new DamagedDataException(file + " is corrupt", e);
    }
  }

  private static byte[] field(ByteBuffer in) throws InvalidProtocolBufferException {
    int length = in.remaining() < Integer.BYTES ? -1 : in.getInt();
    if (length < 0 || length > in.remaining()) {
      throw new InvalidProtocolBufferException("a length exceeds the file");
    }
    byte[] bytes = new byte[length];
    in.get(bytes);
    return bytes;
  }

  /** Replaces the file atomically and durably. */
  static void write(Path file, Message message) throws IOException {
    byte[] name = typeName(message);
    byte[] bytes = message.toByteArray();
    ByteBuffer out = ByteBuffer.allocate(name.length + bytes.length + 3 * Integer.BYTES);
    out.putInt(name.length).put(name).putInt(bytes.length).put(bytes);
    out.putInt(Checksums.crc32c(out.duplicate().flip()));
    Path next = file.resolveSibling(file.getFileName() + ".tmp");
    Files.write(next, out.array());
    LocalFiles.publish(next, file);
  }

  private static byte[] typeName(Message message) {
    return message.getDescriptorForType().getFullName().getBytes(StandardCharsets.UTF_8);
  }
}
