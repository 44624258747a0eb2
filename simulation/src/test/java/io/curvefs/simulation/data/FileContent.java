package io.curvefs.simulation.data;

import io.curvefs.slice.ChunkLayout;
import java.util.Arrays;
import java.util.List;

/** The content of a sparse file that has data and its end only in two windows. Immutable. */
final class FileContent {
  /**
   * A range of the file.
   *
   * @param position where its bytes are in {@link FileContent#data}
   */
  record Window(long offset, int length, int position) {
    long end() {
      return offset + length;
    }
  }

  /** Larger than an inline block. */
  static final Window HEAD = new Window(0, 80 << 10, 0);

  /** Spans the end of the first chunk. */
  static final Window BOUNDARY = new Window(ChunkLayout.CHUNK_BYTES - 4096, 8192, HEAD.length);

  static final List<Window> WINDOWS = List.of(HEAD, BOUNDARY);
  static final FileContent EMPTY = new FileContent(0, new byte[HEAD.length + BOUNDARY.length]);

  private final long length;

  /** Zero past the end of the file. */
  private final byte[] data;

  private FileContent(long length, byte[] data) {
    this.length = length;
    this.data = data;
  }

  long length() {
    return length;
  }

  static Window windowAt(long offset) {
    return offset <= HEAD.end() ? HEAD : BOUNDARY;
  }

  FileContent write(long offset, byte[] bytes) {
    Window window = windowAt(offset);
    byte[] changed = data.clone();
    int position = window.position + (int) (offset - window.offset);
    System.arraycopy(bytes, 0, changed, position, bytes.length);
    return new FileContent(Math.max(length, offset + bytes.length), changed);
  }

  FileContent truncate(long newLength) {
    return new FileContent(newLength, punchHole(newLength, BOUNDARY.end()).data);
  }

  FileContent punchHole(long from, long to) {
    byte[] changed = data.clone();
    for (Window window : WINDOWS) {
      int start = window.position + clamp(from, window);
      Arrays.fill(changed, start, window.position + clamp(to, window), (byte) 0);
    }
    return new FileContent(length, changed);
  }

  private static int clamp(long offset, Window window) {
    return (int) Math.max(0, Math.min(window.length, offset - window.offset));
  }

  /** Returns how many bytes a read of the window returns. */
  int lengthIn(Window window) {
    return clamp(length, window);
  }

  byte byteAt(Window window, int index) {
    return data[window.position + index];
  }

  /** Whether a read of the window returns exactly these bytes. */
  boolean matches(Window window, byte[] read) {
    return Arrays.equals(
        data, window.position, window.position + lengthIn(window), read, 0, read.length);
  }
}
