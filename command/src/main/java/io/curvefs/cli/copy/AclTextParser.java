package io.curvefs.cli.copy;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.ByteString;
import io.curvefs.cli.support.UserNames;
import io.curvefs.posix.Acl;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses the text form of ACLs in archives, and resolves its names on this host. Not thread-safe.
 */
final class AclTextParser {
  private static final int TEXT_BYTES_MAX = 64 << 10;
  private static final int NAMES_MAX = 10_000;
  private static final int UNKNOWN = -1;

  /** bsdtar and star append the id to an entry with a name. */
  private static final Pattern ENTRY =
      Pattern.compile(
          "(user|group|mask|other):(?:([^:\\x00]{0,256}):)?([r-][w-][x-])(?::(\\d{1,10}))?(?:\\s*#.*)?");

  private static final Pattern ESCAPE = Pattern.compile("\\\\([0-3][0-7]{2}|\\\\)");

  private record Name(boolean isUser, String text) {}

  private final Map<Name, Integer> ids = new HashMap<>();

  /**
   * Returns the ACL in the format of Linux, or empty.
   *
   * @param text has one character per byte
   */
  ByteString parse(String text) throws IOException {
    if (text.isBlank()) {
      return ByteString.EMPTY;
    }
    if (text.length() > TEXT_BYTES_MAX) {
      throw new IOException("the ACL is too long");
    }
    List<Acl.Entry> entries = new ArrayList<>();
    for (String line : text.strip().split("[,\n]", -1)) {
      entries.add(entry(line.strip()));
    }
    return Acl.of(entries).bytes();
  }

  private Acl.Entry entry(String text) throws IOException {
    Matcher entry = ENTRY.matcher(text);
    if (!entry.matches()) {
      throw new IOException("the ACL is malformed");
    }
    String name = entry.group(2) == null ? "" : entry.group(2);
    int tag =
        switch (entry.group(1)) {
          case "user" -> name.isEmpty() ? Acl.OWNER : Acl.NAMED_USER;
          case "group" -> name.isEmpty() ? Acl.GROUP : Acl.NAMED_GROUP;
          case "mask" -> Acl.MASK;
          default -> Acl.OTHERS;
        };
    int access = entry.group(3).chars().reduce(0, (bits, c) -> 2 * bits + (c == '-' ? 0 : 1));
    if (name.isEmpty()) {
      return new Acl.Entry(tag, UNKNOWN, access);
    }
    if (ids.size() >= NAMES_MAX) {
      ids.clear();
    }
    String qualifier = entry.group(4) == null ? unescape(name) : entry.group(4);
    int id = ids.computeIfAbsent(new Name(tag == Acl.NAMED_USER, qualifier), AclTextParser::lookUp);
    if (id == UNKNOWN) {
      throw new IOException(
          "this host has no %s '%s': add it, or create the archive with 'tar --xattrs'"
              .formatted(entry.group(1), qualifier));
    }
    return new Acl.Entry(tag, id, access);
  }

  private static String unescape(String name) {
    String bytes =
        ESCAPE
            .matcher(name)
            .replaceAll(
                code ->
                    Matcher.quoteReplacement(
                        code.group(1).equals("\\")
                            ? "\\"
                            : Character.toString(Integer.parseInt(code.group(1), 8))));
    return new String(bytes.getBytes(ISO_8859_1), UTF_8);
  }

  private static int lookUp(Name name) {
    try {
      return name.isUser() ? UserNames.uidOf(name.text()) : UserNames.gidOf(name.text());
    } catch (IllegalArgumentException e) {
      return UNKNOWN;
    }
  }
}
