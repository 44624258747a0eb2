package io.curvefs.objectstore;

import io.curvefs.runtime.io.Checksums;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A marker object that says that a write-back journal may still commit a session's uploaded blocks,
 * no matter how long ago the session ended. Its content tells operators where the journal is.
 *
 * @param journal 16 hex digits, a hash of the journal's location
 * @param session the upper half of the slice ids
 * @param bytes the size of the object
 */
public record JournalClaimMarker(String fsUuid, String journal, int session, int bytes) {
  private static final Pattern NAME = Pattern.compile("([0-9a-f]{16})_([1-9][0-9]{0,9})");
  private static final int ID_BYTES = 8;
  private static final int BYTES_MAX = 8192;

  /** Creates the claim for a session. The location is the journal's host and directory. */
  static JournalClaimMarker of(String fsUuid, byte[] location, int session) {
    byte[] hash = Checksums.sha256(location);
    return new JournalClaimMarker(
        fsUuid, HexFormat.of().formatHex(hash, 0, ID_BYTES), session, location.length);
  }

  /** Lists all claims of a file system. */
  public static List<JournalClaimMarker> all(ObjectStore store, String fsUuid)
      throws ObjectStoreException {
    String prefix = ObjectKeys.journals(fsUuid);
    List<JournalClaimMarker> claims = new ArrayList<>();

    for (ObjectListPage.ListedObject item : store.listAll(prefix)) {
      Matcher name = NAME.matcher(item.key().substring(prefix.length()));
      if (name.matches() && Long.parseLong(name.group(2)) <= Integer.MAX_VALUE) {
        claims.add(
            new JournalClaimMarker(
                fsUuid,
                name.group(1),
                Integer.parseInt(name.group(2)),
                (int) Math.min(item.bytes(), Integer.MAX_VALUE)));
      }
    }

    return claims;
  }

  public String key() {
    return ObjectKeys.journals(fsUuid) + journal + '_' + session;
  }

  /**
   * Reads the journal's host and directory from the claim; empty if the claim does not contain
   * them.
   */
  public String readLocation(ObjectStore store) throws ObjectStoreException {
    if (bytes < 1 || bytes > BYTES_MAX) {
      return "";
    }
    byte[] content = new byte[bytes];
    try {
      store.get(key(), bytes, 0, bytes, List.of(ByteBuffer.wrap(content)));
    } catch (ObjectStoreException e) {
      if (e.kind() != ObjectStoreException.Kind.NOT_FOUND) {
        throw e;
      }
      return "";
    }
    return new String(content, StandardCharsets.UTF_8);
  }
}
