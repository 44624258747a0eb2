package io.curvefs.client.file.object;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Caches the small objects that a mount has recently appended, merged or committed inline, so that
 * merging them or reading them back needs no request. They are stored on the heap, because the
 * block cache would use a whole page for each. Thread-safe.
 */
final class TailCache {
  private static final int BYTES_MAX = 16 << 20;
  private static final int OBJECT_BYTES_MAX = 128 << 10;

  /** The approximate heap size of a key and its map entry. */
  private static final int ENTRY_BYTES = 256;

  /** The cached objects by their keys, oldest first. */
  @GuardedBy("this")
  private final Map<String, ByteBuffer> objects = new LinkedHashMap<>();

  @GuardedBy("this")
  private int bytes;

  synchronized @Nullable ByteBuffer find(String key) {
    return objects.get(key);
  }

  void offer(String key, List<ByteBuffer> content) {
    int length = content.stream().mapToInt(ByteBuffer::remaining).sum();
    if (length > OBJECT_BYTES_MAX) {
      return;
    }
    ByteBuffer copy = ByteBuffer.allocate(length);
    content.forEach(part -> copy.put(part.duplicate()));
    synchronized (this) {
      if (objects.put(key, copy.flip()) == null) {
        bytes += ENTRY_BYTES + length;
      }
      while (bytes > BYTES_MAX) {
        remove(objects.keySet().iterator().next());
      }
    }
  }

  synchronized void clear() {
    objects.clear();
    bytes = 0;
  }

  synchronized void remove(String key) {
    ByteBuffer removed = objects.remove(key);
    if (removed != null) {
      bytes -= ENTRY_BYTES + removed.capacity();
    }
  }
}
