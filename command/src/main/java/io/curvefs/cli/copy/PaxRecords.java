package io.curvefs.cli.copy;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.proto.Timestamp;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The records of pax extended headers that a copy uses. Strings hold one character per byte. A
 * malformed record causes an {@link IllegalArgumentException}. Not thread-safe.
 */
final class PaxRecords {
  static final int SPARSE_NUMBERS_MAX = 2_000_000;
  static final String XATTR = "SCHILY.xattr.";

  private static final Set<String> USED =
      Set.of(
          "path",
          "linkpath",
          "size",
          "uid",
          "gid",
          "atime",
          "mtime",
          "SCHILY.acl.access",
          "SCHILY.acl.default",
          "SCHILY.xattr.system.posix_acl_access",
          "SCHILY.xattr.system.posix_acl_default",
          "SCHILY.devmajor",
          "SCHILY.devminor",
          "SCHILY.realsize",
          "GNU.sparse.major",
          "GNU.sparse.name",
          "GNU.sparse.size",
          "GNU.sparse.realsize");
  private static final Pattern TIME = Pattern.compile("-?\\d{1,18}(\\.\\d{0,30})?");

  private final Map<String, String> values = new HashMap<>();

  /** Stops growing once it has more than a copy accepts. */
  private final Map<String, String> userXattrs = new TreeMap<>();

  private long userXattrBytes;

  /** Offsets and lengths in turn, from GNU's sparse formats 0.0 and 0.1. */
  private final List<Long> sparseMap = new ArrayList<>();

  /** Adds records of the form "LENGTH KEY=VALUE\n". */
  void parse(byte[] header) {
    String text = new String(header, ISO_8859_1);
    for (int at = 0; at < text.length() && text.charAt(at) != 0; ) {
      int space = text.indexOf(' ', at);
      int equals = text.indexOf('=', at);
      require(space > at && equals > space);
      long end = at + parseNumber(text.substring(at, space));
      require(end > equals + 1 && end <= text.length() && text.charAt((int) end - 1) == '\n');
      at = (int) end;
      put(text.substring(space + 1, equals), text.substring(equals + 1, at - 1));
    }
  }

  void put(String key, String value) {
    if (key.equals("GNU.sparse.offset")
        || key.equals("GNU.sparse.numbytes")
        || key.equals("GNU.sparse.map")) {
      Pattern.compile(",")
          .splitAsStream(value)
          .filter(number -> !value.isEmpty())
          .forEach(number -> addToSparseMap(parseNumber(number)));
    } else if (USED.contains(key)) {
      values.put(key, value);
    } else if (key.startsWith(XATTR + CopyRules.XATTR_PREFIX)
        && userXattrBytes <= 3L * CopyRules.XATTRS_BYTES_MAX) { // an escape has three bytes
      String name = key.substring(XATTR.length());
      String replaced = userXattrs.put(name, value);
      userXattrBytes += value.length() + (replaced == null ? name.length() : -replaced.length());
    }
  }

  void addToSparseMap(long number) {
    if (sparseMap.size() >= SPARSE_NUMBERS_MAX) {
      throw new IllegalArgumentException("a sparse file has more than a million ranges");
    }
    sparseMap.add(number);
  }

  Map<String, String> userXattrs() {
    return userXattrs;
  }

  List<Long> sparseMap() {
    return sparseMap;
  }

  void inherit(PaxRecords defaults) {
    defaults.values.forEach(values::putIfAbsent);
  }

  /** An empty value cancels an inherited one. */
  boolean has(String key) {
    return !values.getOrDefault(key, "").isEmpty();
  }

  String text(String key, String otherwise) {
    return has(key) ? values.getOrDefault(key, otherwise) : otherwise;
  }

  long number(String key, long otherwise) {
    return has(key) ? parseNumber(text(key, "")) : otherwise;
  }

  @Nullable Timestamp time(String key) {
    if (!has(key)) {
      return null;
    }
    require(TIME.matcher(text(key, "")).matches());
    BigDecimal time = new BigDecimal(text(key, ""));
    BigDecimal seconds = time.setScale(0, RoundingMode.FLOOR);
    return Timestamp.newBuilder()
        .setSeconds(seconds.longValue())
        .setNanos(time.subtract(seconds).movePointRight(9).intValue())
        .build();
  }

  static long parseNumber(String text) {
    require(
        !text.isEmpty() && text.length() <= 18 && text.chars().allMatch(c -> c >= '0' && c <= '9'));
    return Long.parseLong(text);
  }

  private static void require(boolean isValid) {
    if (!isValid) {
      throw new IllegalArgumentException("malformed extended header");
    }
  }
}
