package io.curvefs.client.warmup;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Splits a user's list into paths. A line ends with LF, CRLF or CR, and its trailing spaces and
 * tabs are dropped, unless a file has these characters in its name. Blank lines are ignored. Each
 * byte is held as one ISO 8859-1 character. Not thread-safe.
 */
public final class WarmupListParser {
  private static final int LINE_BYTES_MAX = 64 << 10;
  private static final int PATH_MAX = 4096;

  private final char separator;
  private final Predicate<String> exists;
  private final StringBuilder line = new StringBuilder();
  private final Deque<String> paths = new ArrayDeque<>();

  /**
   * Creates a parser.
   *
   * @param separator a newline, or NUL for a list whose paths are taken literally
   * @param exists whether a file has this path; called only for ambiguous lines
   */
  public WarmupListParser(char separator, Predicate<String> exists) {
    this.separator = separator;
    this.exists = exists;
  }

  /** Takes the list's next byte, or -1 at its end. */
  public void accept(int next) throws ErrorCodeException {
    boolean endsLongLine = next == '\r' && separator == '\n' && line.length() > PATH_MAX;
    if (next < 0 || next == separator || endsLongLine) {
      add(line.toString());
      line.setLength(0);
    } else if (next == 0 || line.length() >= LINE_BYTES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL,
          "the list has a line that is not a valid path: if it is NUL-separated, pass --null");
    } else {
      line.append((char) next);
    }
  }

  /** Returns the next complete path, or null if there is none so far. */
  public @Nullable String poll() {
    return paths.poll();
  }

  private void add(String text) {
    if (text.isEmpty()) {
      return;
    }
    int end = text.length();
    while (end > 0 && (text.charAt(end - 1) == ' ' || text.charAt(end - 1) == '\t')) {
      end--;
    }
    boolean hasReturn = text.indexOf('\r') >= 0;
    if (separator != '\n' || (end == text.length() && !hasReturn) || exists.test(text)) {
      paths.add(text);
    } else if (!hasReturn) {
      add(text.substring(0, end));
    } else if (text.endsWith("\r") && !text.endsWith("\r\r")) {
      add(text.substring(0, text.length() - 1));
    } else {
      for (String part : text.split("\r", -1)) {
        add(part);
      }
    }
  }
}
