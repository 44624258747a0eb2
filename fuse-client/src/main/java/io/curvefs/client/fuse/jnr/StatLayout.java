package io.curvefs.client.fuse.jnr;

import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.libc.NativeMemory;
import java.nio.ByteBuffer;
import jnr.ffi.Platform;
import jnr.ffi.Runtime;
import jnr.ffi.Struct;
import ru.serce.jnrfuse.struct.FileStat;

/**
 * Converts attributes to and from {@code struct stat}, using jnr-fuse's offsets for the platform.
 */
final class StatLayout {
  private static final int BLOCK_BYTES = 512;

  /** The preferred I/O size reported to applications: one FUSE request. */
  private static final int PREFERRED_IO_BYTES = 128 << 10;

  private static final FileStat LAYOUT = new FileStat(Runtime.getSystemRuntime());
  static final int BYTES = Struct.size(LAYOUT);
  private static final long INO = LAYOUT.st_ino.offset();
  private static final long NLINK = LAYOUT.st_nlink.offset();
  private static final long MODE = LAYOUT.st_mode.offset();
  private static final long UID = LAYOUT.st_uid.offset();
  private static final long GID = LAYOUT.st_gid.offset();
  private static final long RDEV = LAYOUT.st_rdev.offset();
  private static final long SIZE = LAYOUT.st_size.offset();
  private static final long BLKSIZE = LAYOUT.st_blksize.offset();
  private static final long BLOCKS = LAYOUT.st_blocks.offset();
  private static final long ATIME = LAYOUT.st_atim.tv_sec.offset();
  private static final long ATIME_NANOS = LAYOUT.st_atim.tv_nsec.offset();
  private static final long MTIME = LAYOUT.st_mtim.tv_sec.offset();
  private static final long MTIME_NANOS = LAYOUT.st_mtim.tv_nsec.offset();
  private static final long CTIME = LAYOUT.st_ctim.tv_sec.offset();
  private static final long CTIME_NANOS = LAYOUT.st_ctim.tv_nsec.offset();
  private static final boolean WIDE_NLINK =
      Platform.getNativePlatform().getCPU() == Platform.CPU.X86_64;

  private static final int PERMISSIONS = 07777;

  // to_set of setattr, fuse_lowlevel.h
  private static final int SET_MODE = 1;
  private static final int SET_UID = 1 << 1;
  private static final int SET_GID = 1 << 2;
  private static final int SET_SIZE = 1 << 3;
  private static final int SET_ATIME = 1 << 4;
  private static final int SET_MTIME = 1 << 5;
  private static final int SET_ATIME_NOW = 1 << 7;
  private static final int SET_MTIME_NOW = 1 << 8;

  private StatLayout() {}

  static void write(long stat, Attributes attributes) {
    NativeMemory.clear(stat, BYTES);
    NativeMemory.putLong(stat + INO, attributes.id().value());
    if (WIDE_NLINK) {
      NativeMemory.putLong(stat + NLINK, attributes.nlink());
    } else {
      NativeMemory.putInt(stat + NLINK, attributes.nlink());
    }
    NativeMemory.putInt(stat + MODE, typeBits(attributes.type()) | attributes.mode());
    NativeMemory.putInt(stat + UID, attributes.uid());
    NativeMemory.putInt(stat + GID, attributes.gid());
    NativeMemory.putLong(stat + RDEV, attributes.rdev() & 0xFFFF_FFFFL);
    NativeMemory.putLong(stat + SIZE, attributes.length());
    NativeMemory.putLong(stat + BLKSIZE, PREFERRED_IO_BYTES);
    NativeMemory.putLong(stat + BLOCKS, blocks(attributes));
    NativeMemory.putLong(stat + ATIME, attributes.atimeSeconds());
    NativeMemory.putLong(stat + ATIME_NANOS, attributes.atimeNanos());
    NativeMemory.putLong(stat + MTIME, attributes.mtimeSeconds());
    NativeMemory.putLong(stat + MTIME_NANOS, attributes.mtimeNanos());
    NativeMemory.putLong(stat + CTIME, attributes.ctimeSeconds());
    NativeMemory.putLong(stat + CTIME_NANOS, attributes.ctimeNanos());
  }

  /** Writes the attributes in the kernel's format: {@code struct fuse_attr}, 88 bytes. */
  static void putFuseAttr(ByteBuffer data, Attributes attributes) {
    data.putLong(attributes.id().value()).putLong(attributes.length()).putLong(blocks(attributes));
    data.putLong(attributes.atimeSeconds());
    data.putLong(attributes.mtimeSeconds());
    data.putLong(attributes.ctimeSeconds());
    data.putInt(attributes.atimeNanos());
    data.putInt(attributes.mtimeNanos());
    data.putInt(attributes.ctimeNanos());
    data.putInt(typeBits(attributes.type()) | attributes.mode());
    data.putInt(attributes.nlink()).putInt(attributes.uid()).putInt(attributes.gid());
    data.putInt(attributes.rdev()).putInt(PREFERRED_IO_BYTES).putInt(0);
  }

  private static long blocks(Attributes attributes) {
    return (attributes.occupiedBytes() + BLOCK_BYTES - 1) / BLOCK_BYTES;
  }

  /** S_IFMT bits of a type, inode(7). */
  static int typeBits(FileType type) {
    return switch (type) {
      case REGULAR -> 0100000;
      case DIRECTORY -> 0040000;
      case SYMLINK -> 0120000;
      case FIFO -> 0010000;
      case SOCKET -> 0140000;
      case CHARACTER_DEVICE -> 0020000;
      case BLOCK_DEVICE -> 0060000;
      case FILE_TYPE_UNKNOWN, UNRECOGNIZED -> 0;
    };
  }

  /** The type of a mode as mknod(2) takes it; no type bits mean a regular file. */
  static FileType typeOf(int mode) {
    return switch (mode & 0170000) {
      case 0, 0100000 -> FileType.REGULAR;
      case 0010000 -> FileType.FIFO;
      case 0140000 -> FileType.SOCKET;
      case 0020000 -> FileType.CHARACTER_DEVICE;
      case 0060000 -> FileType.BLOCK_DEVICE;
      default -> FileType.FILE_TYPE_UNKNOWN;
    };
  }

  static int permissions(int mode) {
    return mode & PERMISSIONS;
  }

  /** Decodes the changes of a setattr request. */
  static SetAttributes.Builder read(long inode, long stat, int toSet, Timestamp now) {
    SetAttributes.Builder set = SetAttributes.newBuilder().setInode(inode);
    if ((toSet & SET_MODE) != 0) {
      set.setMode(permissions(NativeMemory.getInt(stat + MODE)));
    }
    if ((toSet & SET_UID) != 0) {
      set.setUid(NativeMemory.getInt(stat + UID));
    }
    if ((toSet & SET_GID) != 0) {
      set.setGid(NativeMemory.getInt(stat + GID));
    }
    if ((toSet & SET_SIZE) != 0) {
      set.setLength(NativeMemory.getLong(stat + SIZE));
    }
    if ((toSet & SET_ATIME_NOW) != 0) {
      set.setAtime(now);
    } else if ((toSet & SET_ATIME) != 0) {
      set.setAtime(time(stat + ATIME, stat + ATIME_NANOS));
    }
    if ((toSet & SET_MTIME_NOW) != 0) {
      set.setMtime(now);
    } else if ((toSet & SET_MTIME) != 0) {
      set.setMtime(time(stat + MTIME, stat + MTIME_NANOS));
    }
    return set;
  }

  private static Timestamp time(long seconds, long nanos) {
    return Timestamp.newBuilder()
        .setSeconds(NativeMemory.getLong(seconds))
        .setNanos((int) NativeMemory.getLong(nanos))
        .build();
  }
}
