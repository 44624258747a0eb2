package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.WallClock;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Converts file types, times and bytes to and from their text form in a dump. Stateless. */
final class DumpTextCodec {
  private static final Map<FileType, String> TYPES =
      Map.of(
          FileType.REGULAR, "file",
          FileType.DIRECTORY, "directory",
          FileType.SYMLINK, "symlink",
          FileType.FIFO, "fifo",
          FileType.SOCKET, "socket",
          FileType.CHARACTER_DEVICE, "character_device",
          FileType.BLOCK_DEVICE, "block_device");

  private static final Map<String, FileType> BY_NAME =
      TYPES.entrySet().stream().collect(Collectors.toMap(Map.Entry::getValue, Map.Entry::getKey));

  private static final Pattern SECONDS = Pattern.compile("@(-?\\d{1,19})\\+(\\d{1,9})ns");

  private DumpTextCodec() {}

  static String of(FileType type) {
    String name = TYPES.get(type);
    if (name == null) {
      throw new IllegalArgumentException(
          "the metaservers returned an unknown file type: upgrade curvefs");
    }
    return name;
  }

  static @Nullable FileType type(String name) {
    return BY_NAME.get(name);
  }

  /**
   * Formats a time as ISO 8601, or as raw seconds and nanoseconds if it is outside the range of
   * {@code Instant}.
   */
  static String of(Timestamp time) {
    long seconds = time.getSeconds();
    return seconds < Instant.MIN.getEpochSecond() || seconds > Instant.MAX.getEpochSecond()
        ? "@" + seconds + "+" + time.getNanos() + "ns"
        : Instant.ofEpochSecond(seconds, time.getNanos()).toString();
  }

  /** Parses a time; null if the text is invalid. */
  static @Nullable Timestamp time(String text) {
    try {
      if (!text.startsWith("@")) {
        return WallClock.of(Instant.parse(text));
      }
      Matcher parts = SECONDS.matcher(text);
      return parts.matches()
          ? Timestamp.newBuilder()
              .setSeconds(Long.parseLong(parts.group(1)))
              .setNanos(Integer.parseInt(parts.group(2)))
              .build()
          : null;
    } catch (DateTimeException | NumberFormatException e) {
      return null;
    }
  }

  /** Converts bytes to text as {@link FileNameCodec} does. */
  static String of(ByteString bytes) {
    return bytes.isValidUtf8() ? bytes.toStringUtf8() : FileNameCodec.of(bytes);
  }

  static ByteString bytes(String text) {
    for (int i = 0; i < text.length(); i++) {
      if (Character.isSurrogate(text.charAt(i))) {
        return FileNameCodec.byteString(text);
      }
    }
    return ByteString.copyFromUtf8(text);
  }
}
