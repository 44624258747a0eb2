package io.curvefs.client.control.warmup;

import com.google.protobuf.ByteString;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * Reads a job's paths from a file, in which each is terminated by NUL. A path within the mount
 * starts with '/'. Any other path is stored as submitted, prefixed with {@link #OUTSIDE}.
 */
public final class WarmupPathListReader implements AutoCloseable {
  /** Prefix of a path that is outside the mount. */
  public static final char OUTSIDE = '!';

  /** Maximum length of one path; more than any kernel accepts. */
  private static final int PATH_BYTES_MAX = 64 << 10;

  private final InputStream in;

  public WarmupPathListReader(Path file) throws IOException {
    this(new BufferedInputStream(Files.newInputStream(file), 1 << 16));
  }

  /** Reads NUL-separated paths from a buffered stream. */
  public WarmupPathListReader(InputStream in) {
    this.in = in;
  }

  /** Returns the next path, or null at the end. */
  public @Nullable ByteString next() throws IOException {
    ByteArrayOutputStream path = new ByteArrayOutputStream();
    for (int b = in.read(); b > 0 || (b == 0 && path.size() == 0); b = in.read()) {
      if (b != 0 && path.size() < PATH_BYTES_MAX) {
        path.write(b);
      }
    }
    return path.size() == 0 ? null : ByteString.copyFrom(path.toByteArray());
  }

  @Override
  public void close() throws IOException {
    in.close();
  }
}
