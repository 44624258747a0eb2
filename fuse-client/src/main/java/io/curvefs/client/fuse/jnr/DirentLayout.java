package io.curvefs.client.fuse.jnr;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * Names of a directory as the kernel takes them: {@code struct fuse_dirent}, and with attributes
 * {@code struct fuse_direntplus}, of linux/fuse.h.
 */
final class DirentLayout {
  /** Without the name: ino, off, namelen, type. */
  private static final int BYTES = 24;

  /** struct fuse_entry_out, which comes first where there are attributes. */
  private static final int ENTRY_BYTES = 128;

  private DirentLayout() {}

  private static int padded(int bytes) {
    return (bytes + 7) & ~7;
  }

  /**
   * @param next offset of the name behind this one
   * @return false: there is no room for it
   */
  static boolean put(ByteBuffer data, ByteString name, InodeId inode, FileType type, long next) {
    if (data.remaining() < padded(BYTES + name.size())) {
      return false;
    }
    putName(data, name, inode, type, next);
    return true;
  }

  private static void putName(
      ByteBuffer data, ByteString name, InodeId inode, FileType type, long next) {
    int end = data.position() + padded(BYTES + name.size());
    data.putLong(inode.value()).putLong(next).putInt(name.size());
    data.putInt(StatLayout.typeBits(type) >> 12);
    name.copyTo(data);
    while (data.position() < end) {
      data.put((byte) 0);
    }
  }

  static boolean fitsWithAttributes(ByteBuffer data, ByteString name) {
    return data.remaining() >= ENTRY_BYTES + padded(BYTES + name.size());
  }

  /**
   * As {@link #put}, with what a lookup of the name would answer.
   *
   * @param attributes null: the kernel is to look the name up when it needs them
   * @param keptSeconds how long the kernel may keep them, and what the name leads to
   */
  static boolean putWithAttributes(
      ByteBuffer data,
      ByteString name,
      InodeId inode,
      FileType type,
      long next,
      @Nullable Attributes attributes,
      double keptSeconds) {
    if (!fitsWithAttributes(data, name)) {
      return false;
    }
    if (attributes == null) {
      for (int i = 0; i < ENTRY_BYTES; i += Long.BYTES) {
        data.putLong(0);
      }
    } else {
      data.putLong(attributes.id().value()).putLong(attributes.born());
      long seconds = (long) keptSeconds;
      int nanos = (int) ((keptSeconds - seconds) * 1e9);
      data.putLong(seconds).putLong(seconds).putInt(nanos).putInt(nanos);
      StatLayout.putKernels(data, attributes);
    }
    putName(data, name, inode, type, next);
    return true;
  }
}
