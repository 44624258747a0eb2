package io.curvefs.client.fuse.jnr;

import io.curvefs.libc.NativeMemory;

/**
 * What requests say that libfuse 2.9 does not know of. One that is newer as a whole is given to it
 * as the older one that has the same body, or as one that the kernel never sends to us (access,
 * bmap). Whoever answers, on the same thread, asks here for the rest. See linux/fuse.h.
 * Thread-safe.
 */
final class NewerRequests {
  /** In the header of a request, behind its length. */
  private static final int OPCODE = 4;

  private static final int UNIQUE = 8;

  private static final int SETATTR = 4;
  private static final int RENAME = 12;
  private static final int WRITE = 16;
  private static final int READDIR = 28;
  private static final int ACCESS = 34;
  private static final int BMAP = 37;
  private static final int READDIRPLUS = 44;
  private static final int RENAME2 = 45;
  private static final int LSEEK = 46;
  private static final int COPY_FILE_RANGE = 47;

  private static final int HEADER_BYTES = 40;

  /** struct fuse_setattr_in begins with it. */
  private static final int SETATTR_VALID = HEADER_BYTES;

  private static final int FATTR_KILL_SUIDGID = 1 << 11;

  /** struct fuse_write_in: fh, offset, size, write_flags. */
  private static final int WRITE_FLAGS = HEADER_BYTES + 20;

  private static final int WRITE_KILL_SUIDGID = 1 << 2;

  /** struct fuse_rename2_in: newdir, flags, padding. struct fuse_rename_in has only the first. */
  private static final int RENAME2_FLAGS = HEADER_BYTES + 8;

  private static final int RENAME2_MORE_BYTES = 8;

  private final ThreadLocal<Told> told = ThreadLocal.withInitial(Told::new);

  /** Of the request that a thread serves. */
  private static final class Told {
    boolean wantsAttributes;
    boolean endsPrivileges;
    int renameFlags;
    long body;
  }

  /**
   * Makes a request that this thread has received one that libfuse knows.
   *
   * @return how many bytes it begins further on then
   */
  int translate(long request) {
    Told now = told.get();
    now.wantsAttributes = false;
    now.endsPrivileges = false;
    now.renameFlags = 0;
    now.body = request + HEADER_BYTES;
    switch (NativeMemory.getInt(request + OPCODE)) {
      case READDIRPLUS -> {
        now.wantsAttributes = true;
        NativeMemory.putInt(request + OPCODE, READDIR);
      }
      case RENAME2 -> {
        now.renameFlags = NativeMemory.getInt(request + RENAME2_FLAGS);
        NativeMemory.putInt(request, NativeMemory.getInt(request) - RENAME2_MORE_BYTES);
        NativeMemory.putInt(request + OPCODE, RENAME);
        for (int at = RENAME2_FLAGS - Long.BYTES; at >= 0; at -= Long.BYTES) {
          NativeMemory.putLong(
              request + at + RENAME2_MORE_BYTES, NativeMemory.getLong(request + at));
        }
        return RENAME2_MORE_BYTES;
      }
      case LSEEK -> NativeMemory.putInt(request + OPCODE, BMAP);
      case COPY_FILE_RANGE -> NativeMemory.putInt(request + OPCODE, ACCESS);
      case SETATTR -> now.endsPrivileges = takeFlag(request + SETATTR_VALID, FATTR_KILL_SUIDGID);
      case WRITE -> now.endsPrivileges = takeFlag(request + WRITE_FLAGS, WRITE_KILL_SUIDGID);
      default -> {
        // libfuse knows it, or refuses it
      }
    }
    return 0;
  }

  private static boolean takeFlag(long address, int flag) {
    int flags = NativeMemory.getInt(address);
    NativeMemory.putInt(address, flags & ~flag);
    return (flags & flag) != 0;
  }

  /** Whether names of a directory are to come with their attributes. */
  boolean wantsAttributes() {
    return told.get().wantsAttributes;
  }

  /** Whether a write or truncate is by somebody who may not leave setuid and setgid in place. */
  boolean endsPrivileges() {
    return told.get().endsPrivileges;
  }

  /** RENAME_ flags of renameat2(2). */
  int renameFlags() {
    return told.get().renameFlags;
  }

  /** The kernel's number for the request. */
  long number() {
    return NativeMemory.getLong(told.get().body - HEADER_BYTES + UNIQUE);
  }

  /** The field of 64 bits at an index of the request's body. */
  long field(int index) {
    return NativeMemory.getLong(told.get().body + (long) index * Long.BYTES);
  }
}
