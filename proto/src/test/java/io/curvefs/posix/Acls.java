package io.curvefs.posix;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** Lists as Linux has them in its extended attributes. */
final class Acls {
  static final int OWNER = 0x01;
  static final int USER = 0x02;
  static final int GROUP = 0x04;
  static final int MASK = 0x10;
  static final int OTHERS = 0x20;

  private Acls() {}

  /** Says no more than a mode. */
  static Acl plain(int mode) {
    return of(OWNER, mode >> 6, GROUP, mode >> 3, OTHERS, mode);
  }

  /** Has a named user, who may do all; the middle bits of the mode are its mask. */
  static Acl withUser(int mode, int ofGroup) {
    return of(OWNER, mode >> 6, USER, 7, GROUP, ofGroup, MASK, mode >> 3, OTHERS, mode);
  }

  /**
   * @param entries the tag and the permissions of each
   */
  static Acl of(int... entries) {
    ByteBuffer bytes =
        ByteBuffer.allocate(4 + 4 * entries.length).order(ByteOrder.LITTLE_ENDIAN).putInt(2);
    for (int i = 0; i < entries.length; i += 2) {
      bytes
          .putShort((short) entries[i])
          .putShort((short) (entries[i + 1] & 7))
          .putInt(entries[i] == USER ? 1000 + i : -1);
    }
    return new Acl(ByteString.copyFrom(bytes.array()));
  }
}
