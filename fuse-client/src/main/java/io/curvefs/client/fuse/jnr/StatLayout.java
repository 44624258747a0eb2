package io.curvefs.client.fuse.jnr;

import io.curvefs.client.meta.Attributes;
import io.curvefs.posix.BirthTimes;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.NativeMemory;
import java.nio.ByteBuffer;

/** Converts attributes to and from {@code struct stat}. */
final class StatLayout {
  private static final int BLOCK_BYTES = 512;

  /** The preferred I/O size reported to applications: one FUSE request. */
  private static final int PREFERRED_IO_BYTES = 128 << 10;

  static final int BYTES = LinuxAbi.STAT_BYTES;

  private static final int PERMISSIONS = 07777;

  // The mask of statx(2)
  private static final int STATX_BASIC_STATS = 0x7ff;
  private static final int STATX_BTIME = 0x800;

  /** The end of struct fuse_statx: the mount's device, which the kernel knows, and spare words. */
  private static final byte[] STATX_UNUSED = new byte[120];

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
    NativeMemory.putLong(stat + LinuxAbi.STAT_INO, attributes.id().value());
    if (LinuxAbi.STAT_NLINK_BYTES == Long.BYTES) {
      NativeMemory.putLong(stat + LinuxAbi.STAT_NLINK, attributes.nlink());
    } else {
      NativeMemory.putInt(stat + LinuxAbi.STAT_NLINK, attributes.nlink());
    }
    NativeMemory.putInt(stat + LinuxAbi.STAT_MODE, typeBits(attributes.type()) | attributes.mode());
    NativeMemory.putInt(stat + LinuxAbi.STAT_UID, attributes.uid());
    NativeMemory.putInt(stat + LinuxAbi.STAT_GID, attributes.gid());
    NativeMemory.putLong(stat + LinuxAbi.STAT_RDEV, attributes.rdev() & 0xFFFF_FFFFL);
    NativeMemory.putLong(stat + LinuxAbi.STAT_SIZE, attributes.length());
    NativeMemory.putInt(stat + LinuxAbi.STAT_BLKSIZE, PREFERRED_IO_BYTES);
    NativeMemory.putLong(stat + LinuxAbi.STAT_BLOCKS, blocks(attributes));
    NativeMemory.putLong(stat + LinuxAbi.STAT_ATIME, attributes.atimeSeconds());
    NativeMemory.putLong(stat + LinuxAbi.STAT_ATIME_NANOS, attributes.atimeNanos());
    NativeMemory.putLong(stat + LinuxAbi.STAT_MTIME, attributes.mtimeSeconds());
    NativeMemory.putLong(stat + LinuxAbi.STAT_MTIME_NANOS, attributes.mtimeNanos());
    NativeMemory.putLong(stat + LinuxAbi.STAT_CTIME, attributes.ctimeSeconds());
    NativeMemory.putLong(stat + LinuxAbi.STAT_CTIME_NANOS, attributes.ctimeNanos());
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

  /** Writes {@code struct fuse_statx}, 256 bytes. */
  static void putFuseStatx(ByteBuffer data, Attributes attributes) {
    boolean hasBirth = attributes.birthNanos() != BirthTimes.UNKNOWN;
    data.putInt(STATX_BASIC_STATS | (hasBirth ? STATX_BTIME : 0)).putInt(PREFERRED_IO_BYTES);
    data.putLong(0); // the flags of chattr(1)
    data.putInt(attributes.nlink()).putInt(attributes.uid()).putInt(attributes.gid());
    data.putShort((short) (typeBits(attributes.type()) | attributes.mode())).putShort((short) 0);
    data.putLong(attributes.id().value()).putLong(attributes.length()).putLong(blocks(attributes));
    data.putLong(0); // the supported flags
    Timestamp birth = BirthTimes.time(attributes.birthNanos());
    data.putLong(attributes.atimeSeconds()).putInt(attributes.atimeNanos()).putInt(0);
    data.putLong(birth.getSeconds()).putInt(birth.getNanos()).putInt(0);
    data.putLong(attributes.ctimeSeconds()).putInt(attributes.ctimeNanos()).putInt(0);
    data.putLong(attributes.mtimeSeconds()).putInt(attributes.mtimeNanos()).putInt(0);
    int device = attributes.rdev(); // 12 bits of the minor number, the major, and 8 more
    data.putInt((device >>> 8) & 0xfff).putInt((device & 0xff) | ((device >>> 12) & 0xfff00));
    data.put(STATX_UNUSED);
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
      set.setMode(permissions(NativeMemory.getInt(stat + LinuxAbi.STAT_MODE)));
    }
    if ((toSet & SET_UID) != 0) {
      set.setUid(NativeMemory.getInt(stat + LinuxAbi.STAT_UID));
    }
    if ((toSet & SET_GID) != 0) {
      set.setGid(NativeMemory.getInt(stat + LinuxAbi.STAT_GID));
    }
    if ((toSet & SET_SIZE) != 0) {
      set.setLength(NativeMemory.getLong(stat + LinuxAbi.STAT_SIZE));
    }
    if ((toSet & SET_ATIME_NOW) != 0) {
      set.setAtime(now);
    } else if ((toSet & SET_ATIME) != 0) {
      set.setAtime(time(stat + LinuxAbi.STAT_ATIME, stat + LinuxAbi.STAT_ATIME_NANOS));
    }
    if ((toSet & SET_MTIME_NOW) != 0) {
      set.setMtime(now);
    } else if ((toSet & SET_MTIME) != 0) {
      set.setMtime(time(stat + LinuxAbi.STAT_MTIME, stat + LinuxAbi.STAT_MTIME_NANOS));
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
