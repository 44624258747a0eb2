package io.curvefs.client.control.warmup;

import com.google.protobuf.ByteString;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * What the command that submitted a warmup finds at a path outside the mount.
 *
 * @param path absolute, and without symbolic links in its directory
 * @param target for a link, its content; for a mount, the path from the job's root; otherwise empty
 */
public record HostEntry(ByteString path, Kind kind, ByteString target) {
  /** These names are sent and stored. */
  public enum Kind {
    DIRECTORY,
    LINK,
    /** Another way into the job's mount, such as a bind mount. */
    MOUNT,
    /** A file, or a path that is missing or inaccessible. */
    OTHER;

    public static Kind named(String name) {
      return Arrays.stream(values())
          .filter(kind -> kind.name().equals(name))
          .findAny()
          .orElse(OTHER);
    }
  }

  /** Returns the three fields, each terminated by NUL. */
  public byte[] encode() {
    return path.concat(ByteString.copyFromUtf8("\0" + kind.name() + "\0"))
        .concat(target)
        .concat(ByteString.copyFromUtf8("\0"))
        .toByteArray();
  }

  /** Reverses {@link #encode}. Returns null if the bytes are incomplete. */
  public static @Nullable HostEntry decode(ByteString bytes) {
    String[] fields = bytes.toString(StandardCharsets.ISO_8859_1).split("\0", 4);
    return fields.length < 4
        ? null
        : new HostEntry(
            ByteString.copyFrom(fields[0], StandardCharsets.ISO_8859_1),
            Kind.named(fields[1]),
            ByteString.copyFrom(fields[2], StandardCharsets.ISO_8859_1));
  }
}
