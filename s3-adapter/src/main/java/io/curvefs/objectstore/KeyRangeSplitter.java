package io.curvefs.objectstore;

import java.util.BitSet;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Guesses where to divide a range of keys that has not been listed. It learns the characters in
 * which neighbouring keys differ, such as digits for numbered files. Not thread-safe.
 */
final class KeyRangeSplitter {
  /** With this many characters to choose from, a range is probably wider than a page. */
  private static final int WIDE_CHOICES_MIN = 17;

  private final BitSet alphabet = new BitSet();

  /**
   * Learns from a page.
   *
   * @return the length of the prefix that about a page of keys shares here. A split after that
   *     prefix usually yields less than a page
   */
  int learn(List<SourceObject> page) {
    for (int i = 1; i < page.size(); i++) {
      String before = page.get(i - 1).key();
      String key = page.get(i).key();
      int at = commonLength(before, key);
      add(before, at);
      add(key, at);
    }
    // One half of the page may span a boundary, as from 0999 to 1000.
    String middle = page.get(page.size() / 2).key();
    return Math.max(
        commonLength(page.get(0).key(), middle),
        commonLength(middle, page.get(page.size() - 1).key()));
  }

  private void add(String key, int at) {
    if (at < key.length() && key.charAt(at) >= ' ' && key.charAt(at) < Character.MIN_SURROGATE) {
      alphabet.set(key.charAt(at));
    }
  }

  private static int commonLength(String one, String other) {
    int length = 0;
    while (length < Math.min(one.length(), other.length())
        && one.charAt(length) == other.charAt(length)) {
      length++;
    }
    return length;
  }

  /**
   * Returns a key between two others, or null if the range is too narrow.
   *
   * @param high null if the range has no end
   * @param from the first character that may differ from {@code low}
   * @param sharedLength from {@link #learn}; negative if nothing is known about the range
   */
  @Nullable String between(String low, @Nullable String high, int from, int sharedLength) {
    if (high != null && low.compareTo(high) >= 0) {
      return null;
    }
    int common = high == null ? 0 : commonLength(low, high);
    for (int at = Math.max(from, common); at <= sharedLength && at < low.length(); at++) {
      int begin = low.charAt(at) + 1;
      int end = high != null && at == common ? high.charAt(at) : Character.MIN_SURROGATE;
      int[] choices = alphabet.get(begin, Math.max(begin, end)).stream().toArray();
      if (choices.length >= (at < sharedLength ? 1 : WIDE_CHOICES_MIN)) {
        return low.substring(0, at) + (char) (begin + choices[(choices.length - 1) / 2]);
      }
    }
    return null;
  }
}
