package io.curvefs.posix;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * An access control list, acl(5), in Linux's extended attribute format: a version, then each
 * entry's tag, permissions and id, little-endian.
 *
 * <p>The file's mode is authoritative for the owner, mask and other entries, so chmod(2) need not
 * rewrite the stored ACL.
 */
public record Acl(ByteString bytes) {
  /** The maximum that ext4 supports. */
  public static final int ENTRIES_MAX = 507;

  private static final int VERSION = 2;
  private static final int HEAD_BYTES = 4;
  private static final int ENTRY_BYTES = 8;
  private static final int PERMISSIONS_AT = 2;
  private static final int ID_AT = 4;
  private static final int PLAIN_ENTRIES = 3;
  private static final int NO_ID = -1;
  public static final int OWNER = 0x01;
  public static final int NAMED_USER = 0x02;
  public static final int GROUP = 0x04;
  public static final int NAMED_GROUP = 0x08;
  public static final int MASK = 0x10;
  public static final int OTHERS = 0x20;

  /**
   * Validates and wraps an encoded ACL.
   *
   * @throws ErrorCodeException EINVAL if the bytes are not a valid ACL; ENOSPC if it has too many
   *     entries
   */
  public static Acl checked(ByteString bytes) throws ErrorCodeException {
    Acl acl = new Acl(bytes);
    if (bytes.size() % ENTRY_BYTES != HEAD_BYTES
        || bytes.byteAt(0) != VERSION
        || acl.find(OWNER) < 0
        || acl.find(GROUP) < 0
        || acl.find(OTHERS) < 0) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    if (bytes.size() / ENTRY_BYTES > ENTRIES_MAX) {
      throw new ErrorCodeException(ErrorCode.ENOSPC);
    }
    return acl;
  }

  /** An entry with its rwx bits. The id counts only for a named user or group. */
  public record Entry(int tag, int id, int access) {
    boolean isNamed() {
      return tag == NAMED_USER || tag == NAMED_GROUP;
    }
  }

  /**
   * Encodes entries as Linux does, for ACLs that no kernel has validated.
   *
   * @throws ErrorCodeException as {@link #checked}, and for all else that acl(5) does not allow
   */
  public static Acl of(List<Entry> entries) throws ErrorCodeException {
    SortedMap<Long, Integer> sorted = new TreeMap<>();
    for (Entry entry : entries) {
      if (Integer.bitCount(entry.tag) != 1
          || entry.tag > OTHERS
          || (entry.access & ~7) != 0
          || (entry.isNamed() && entry.id == NO_ID)
          || sorted.put(sortKey(entry.tag, entry.isNamed() ? entry.id : NO_ID), entry.access)
              != null) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
    }
    Acl acl = checked(encode(sorted).bytes);
    if (!acl.isMinimal() && acl.find(MASK) < 0) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    return acl;
  }

  public List<Entry> entries() {
    ByteBuffer encoded = bytes.asReadOnlyByteBuffer().slice().order(ByteOrder.LITTLE_ENDIAN);
    List<Entry> entries = new ArrayList<>();
    for (int at = HEAD_BYTES; at < bytes.size(); at += ENTRY_BYTES) {
      entries.add(
          new Entry(
              encoded.getShort(at),
              encoded.getInt(at + ID_AT),
              encoded.getShort(at + PERMISSIONS_AT)));
    }
    return entries;
  }

  /** Returns the widest permission bits that give no process more access than this ACL. */
  public int permissionsWithoutAcl() {
    return permissions()
        & (0700 | (commonAccess(GROUP | NAMED_USER) << 3) | commonAccess(NAMED_USER | NAMED_GROUP));
  }

  /** Returns the ACL with which neither group's members gain access if the file's group changes. */
  public Acl forAnotherGroup() {
    byte[] changed = bytes.toByteArray();
    int others = changed[find(OTHERS)];
    changed[find(GROUP)] = (byte) (others & commonAccess(GROUP | NAMED_GROUP));
    changed[find(OTHERS)] = (byte) (others & commonAccess(GROUP));
    return new Acl(ByteString.copyFrom(changed));
  }

  /** Returns the rwx bits that every entry with one of these tags grants, after the mask. */
  private int commonAccess(int tags) {
    int mask = permissions() >> 3;
    return entries().stream()
        .filter(entry -> (entry.tag & tags) != 0)
        .mapToInt(entry -> entry.access & mask)
        .reduce(7, (one, other) -> one & other);
  }

  /** Whether the ACL is minimal, that is, fully expressible by the permission bits of a mode. */
  public boolean isMinimal() {
    return bytes.size() / ENTRY_BYTES == PLAIN_ENTRIES;
  }

  /** Returns the permission bits of a file with this ACL, 0 to 0777. */
  public int permissions() {
    int permissions = 0;
    for (int at : modeOffsets()) {
      permissions = (permissions << 3) | (bytes.byteAt(at) & 7);
    }
    return permissions;
  }

  /** Returns the ACL that results from chmod(2) with the given mode. */
  public Acl withMode(int mode) {
    byte[] changed = bytes.toByteArray();
    int shift = 9;
    for (int at : modeOffsets()) {
      shift -= 3;
      changed[at] = (byte) ((mode >> shift) & 7);
    }
    return new Acl(ByteString.copyFrom(changed));
  }

  /** Returns the ACL for a copy that has another group, which gains nothing by it. */
  public Acl withGroupAsOthers() {
    byte[] changed = bytes.toByteArray();
    changed[find(GROUP)] = changed[find(OTHERS)];
    return new Acl(ByteString.copyFrom(changed));
  }

  /**
   * Returns an ACL that gives a user full access, and everybody else the access that they have.
   *
   * @param acl a file's ACL, or empty if it has only its mode
   */
  public static Acl withFullAccess(ByteString acl, int mode, int uid) {
    int mask = (mode >> 3) & 7;
    SortedMap<Long, Integer> entries = new TreeMap<>();
    entries.put(sortKey(GROUP, NO_ID), mask);
    ByteBuffer old = acl.asReadOnlyByteBuffer().slice().order(ByteOrder.LITTLE_ENDIAN);
    for (int at = HEAD_BYTES; at < acl.size(); at += ENTRY_BYTES) {
      int tag = old.getShort(at);
      int id = tag == NAMED_USER || tag == NAMED_GROUP ? old.getInt(at + ID_AT) : NO_ID;
      entries.put(sortKey(tag, id), old.getShort(at + PERMISSIONS_AT) & mask);
    }
    entries.put(sortKey(OWNER, NO_ID), (mode >> 6) & 7);
    entries.put(sortKey(NAMED_USER, uid), 7);
    entries.put(sortKey(MASK, NO_ID), 7);
    entries.put(sortKey(OTHERS, NO_ID), mode & 7);
    return encode(entries);
  }

  private static Acl encode(SortedMap<Long, Integer> entries) {
    ByteBuffer encoded =
        ByteBuffer.allocate(HEAD_BYTES + entries.size() * ENTRY_BYTES)
            .order(ByteOrder.LITTLE_ENDIAN)
            .putInt(VERSION);
    entries.forEach(
        (key, access) ->
            encoded
                .putShort((short) (key >> 32))
                .putShort(access.shortValue())
                .putInt(key.intValue()));
    return new Acl(ByteString.copyFrom(encoded.flip()));
  }

  /** Linux orders entries by tag, then by id. */
  private static long sortKey(int tag, int id) {
    return ((long) tag << 32) | Integer.toUnsignedLong(id);
  }

  /** The credentials of a process, as far as an ACL needs them. */
  public interface Principal {
    int uid();

    boolean isInGroup(int gid);
  }

  /**
   * Evaluates the ACL for a process that does not own the file; see acl(5). The file's mode
   * overrides the entries for the mask and for others.
   *
   * @param access the requested rwx bits, 0 to 7
   */
  public boolean grants(Principal process, int fileGid, int mode, int access) {
    ByteBuffer entries = bytes.asReadOnlyByteBuffer().slice().order(ByteOrder.LITTLE_ENDIAN);
    boolean maskGrants = ((mode >> 3) & access) == access;
    boolean inAnyGroup = false;
    for (int at = HEAD_BYTES; at < bytes.size(); at += ENTRY_BYTES) {
      int tag = entries.getShort(at);
      int id = entries.getInt(at + ID_AT);
      boolean entryGrants = (entries.getShort(at + PERMISSIONS_AT) & access) == access;
      if (tag == NAMED_USER && id == process.uid()) {
        return entryGrants && maskGrants;
      }
      if ((tag == GROUP && process.isInGroup(fileGid))
          || (tag == NAMED_GROUP && process.isInGroup(id))) {
        if (entryGrants) {
          return maskGrants;
        }
        inAnyGroup = true;
      }
    }
    return !inAnyGroup && (mode & access) == access;
  }

  /** Whether every group entry grants the requested rwx bits, before the mask is applied. */
  public boolean grantsAllGroups(int access) {
    for (int at = HEAD_BYTES; at < bytes.size(); at += ENTRY_BYTES) {
      boolean isGroup = bytes.byteAt(at) == GROUP || bytes.byteAt(at) == NAMED_GROUP;
      if (isGroup && (bytes.byteAt(at + PERMISSIONS_AT) & access) != access) {
        return false;
      }
    }
    return true;
  }

  private int[] modeOffsets() {
    return new int[] {find(OWNER), find(MASK) < 0 ? find(GROUP) : find(MASK), find(OTHERS)};
  }

  /**
   * Returns the offset of the permissions of the entry with a tag; negative if there is no such
   * entry.
   */
  private int find(int tag) {
    for (int at = HEAD_BYTES; at < bytes.size(); at += ENTRY_BYTES) {
      if (bytes.byteAt(at) == tag) {
        return at + PERMISSIONS_AT;
      }
    }
    return -1;
  }
}
