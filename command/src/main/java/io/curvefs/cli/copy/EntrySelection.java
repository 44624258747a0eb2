package io.curvefs.cli.copy;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * The entries below a directory that a walk has to visit. A selected entry implies the directories
 * above it. One thread may add entries while others read.
 */
final class EntrySelection {
  static final EntrySelection ALL = new EntrySelection(Map.of());

  private static final int ENTRY_BYTES = 96;
  private static final int DIRECTORY_BYTES = 256;

  private final Map<String, EntrySelection> entries;

  EntrySelection() {
    this(new ConcurrentHashMap<>());
  }

  private EntrySelection(Map<String, EntrySelection> entries) {
    this.entries = entries;
  }

  boolean isAll() {
    return this == ALL;
  }

  /** Whether more than so many entries of this directory itself are selected. */
  boolean exceeds(int count) {
    return isAll() || entries.size() > count;
  }

  /** Returns the selection below an entry, or null if the entry is not selected. */
  @Nullable EntrySelection below(String name) {
    return isAll() ? ALL : entries.get(name);
  }

  /** Whether everything below a path is selected. */
  boolean includesAllBelow(List<String> path) {
    EntrySelection at = this;
    for (int i = 0; i < path.size() && at != null; i++) {
      at = at.below(path.get(i));
    }
    return at != null && at.isAll();
  }

  /**
   * Selects a directory, and some of its entries with everything below them.
   *
   * @return about how many bytes of heap this has added
   */
  long add(List<String> directory, List<String> names) {
    long bytes = 0;
    EntrySelection at = this;
    for (String name : directory) {
      EntrySelection next = at.below(name);
      if (next == null) {
        next = new EntrySelection();
        at.entries.put(name, next);
        bytes += DIRECTORY_BYTES + 2L * name.length();
      }
      at = next;
    }
    for (String name : at.isAll() ? List.<String>of() : names) {
      bytes += at.entries.put(name, ALL) == null ? ENTRY_BYTES + 2L * name.length() : 0;
    }
    return bytes;
  }
}
