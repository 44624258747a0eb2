package io.curvefs.client.fuse.jnr;

import io.curvefs.runtime.libc.NativeMemory;

/**
 * Supports FUSE opcodes and flags that libfuse 2.9 does not know. A newer opcode is rewritten to an
 * older one with the same body, or to one that the kernel never sends to this process (access,
 * bmap). The request handler, running on the same thread, reads the remaining fields from this
 * class. See linux/fuse.h. Thread-safe.
 */
final class FuseOpcodeTranslator {
  /** Offset in the request header, after the length field. */
  private static final int OPCODE = 4;

  private static final int UNIQUE = 8;

  private static final int GETATTR = 3;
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

  /** Since Linux 6.6, and only if a program asks for the birth time. Starts like a GETATTR. */
  private static final int STATX = 52;

  /**
   * Linux 6.18 tries this opcode first. If two concurrent requests are rejected, it stops sending
   * either opcode. The body is the same, and so is the reply for less than 4 GiB.
   */
  static final int COPY_FILE_RANGE_64 = 53;

  private static final int HEADER_BYTES = 40;

  /** The first field of struct fuse_setattr_in. */
  private static final int SETATTR_VALID = HEADER_BYTES;

  private static final int FATTR_KILL_SUIDGID = 1 << 11;

  /** struct fuse_write_in: fh, offset, size, write_flags. */
  private static final int WRITE_FLAGS = HEADER_BYTES + 20;

  private static final int WRITE_KILL_SUIDGID = 1 << 2;

  /** struct fuse_rename2_in: newdir, flags, padding. struct fuse_rename_in has only the first. */
  private static final int RENAME2_FLAGS = HEADER_BYTES + 8;

  private static final int RENAME2_MORE_BYTES = 8;

  private final ThreadLocal<RequestExtras> current = ThreadLocal.withInitial(RequestExtras::new);

  /** Extra fields of the request that the current thread is serving. */
  private static final class RequestExtras {
    boolean wantsAttributes;
    boolean wantsBirthTime;
    boolean clearsSetuid;
    int renameFlags;
    long body;
  }

  /**
   * Rewrites a request received by this thread, in place, into a form that libfuse understands.
   *
   * @return the number of bytes by which the start of the request has moved forward
   */
  int translate(long request) {
    RequestExtras now = current.get();
    now.wantsAttributes = false;
    now.wantsBirthTime = false;
    now.clearsSetuid = false;
    now.renameFlags = 0;
    now.body = request + HEADER_BYTES;
    switch (NativeMemory.getInt(request + OPCODE)) {
      case READDIRPLUS -> {
        now.wantsAttributes = true;
        NativeMemory.putInt(request + OPCODE, READDIR);
      }
      case STATX -> {
        now.wantsBirthTime = true;
        NativeMemory.putInt(request + OPCODE, GETATTR);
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
      case COPY_FILE_RANGE, COPY_FILE_RANGE_64 -> NativeMemory.putInt(request + OPCODE, ACCESS);
      case SETATTR -> now.clearsSetuid = takeFlag(request + SETATTR_VALID, FATTR_KILL_SUIDGID);
      case WRITE -> now.clearsSetuid = takeFlag(request + WRITE_FLAGS, WRITE_KILL_SUIDGID);
      default -> {
        // libfuse handles or rejects this opcode
      }
    }
    return 0;
  }

  private static boolean takeFlag(long address, int flag) {
    int flags = NativeMemory.getInt(address);
    NativeMemory.putInt(address, flags & ~flag);
    return (flags & flag) != 0;
  }

  /** Whether directory entries must be returned with their attributes (READDIRPLUS). */
  boolean wantsAttributes() {
    return current.get().wantsAttributes;
  }

  /** Whether a request for attributes needs the reply of STATX. */
  boolean wantsBirthTime() {
    return current.get().wantsBirthTime;
  }

  /**
   * Whether a write or truncate must clear setuid and setgid because the caller is unprivileged.
   */
  boolean clearsSetuid() {
    return current.get().clearsSetuid;
  }

  /** RENAME_ flags of renameat2(2). */
  int renameFlags() {
    return current.get().renameFlags;
  }

  /** Returns the kernel's unique id of the request, which stays the same when it is resent. */
  long uniqueId() {
    return NativeMemory.getLong(current.get().body - HEADER_BYTES + UNIQUE)
        & ~InFlightFuseRequests.RESENT;
  }

  /** Returns the 64-bit field at the given index of the request body. */
  long field(int index) {
    return NativeMemory.getLong(current.get().body + (long) index * Long.BYTES);
  }
}
