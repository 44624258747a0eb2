package io.curvefs.runtime.simulation;

import java.util.Locale;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A hash of everything that happened and, on request, a text. The text never affects the hash. */
final class Trace {
  private final @Nullable Consumer<String> lines;
  private long hash;

  Trace(@Nullable Consumer<String> lines) {
    this.lines = lines;
  }

  void mix(long value) {
    hash = (Long.rotateLeft(hash, 23) ^ value) * 0x9E3779B97F4A7C15L;
  }

  long hash() {
    return hash;
  }

  boolean hasText() {
    return lines != null;
  }

  void write(EventLoop loop, String text) {
    if (lines != null) {
      Task task = loop.currentTaskOrNull();
      String process = task == null ? "-" : task.process.name();
      lines.accept(String.format(Locale.ROOT, "%11.6f %-9s %s", loop.now() / 1e9, process, text));
    }
  }
}
