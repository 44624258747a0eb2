package io.curvefs.client.control.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.runtime.io.TextLines;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/** A user's list with one path on each line that is not blank. Not thread-safe. */
public final class PathLines {
  private static final int LINE_BYTES_MAX = 64 << 10;

  private final TextLines lines;

  public PathLines(String name, InputStream list) throws IOException {
    this.lines = new TextLines(name, list, LINE_BYTES_MAX);
  }

  /** Returns the next path as it is written, or null at the end. */
  public @Nullable ByteString next() throws IOException {
    byte[] line = lines.nextBytes();
    while (line != null && new String(line, StandardCharsets.ISO_8859_1).isBlank()) {
      line = lines.nextBytes();
    }
    return line == null ? null : ByteString.copyFrom(line);
  }
}
