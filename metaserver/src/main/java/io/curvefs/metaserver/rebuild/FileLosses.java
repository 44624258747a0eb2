package io.curvefs.metaserver.rebuild;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/** Notes the loss of each inode of a file system in the scratch rows, until its path is known. */
record FileLosses(int fileSystem, ScratchRows scratch) {
  /** No table of {@link RowKeys} has this byte. */
  private static final byte TABLE = 0x04;

  private byte[] key(long inode) {
    return ByteBuffer.allocate(13).put(TABLE).putInt(fileSystem).putLong(inode).array();
  }

  /** Replaces an earlier loss of the same inode. */
  void put(long inode, FileLoss loss) {
    scratch.put(key(inode), loss.name().getBytes(StandardCharsets.US_ASCII));
  }

  @Nullable FileLoss get(long inode) {
    byte[] name = scratch.get(key(inode));
    return name == null ? null : FileLoss.valueOf(new String(name, StandardCharsets.US_ASCII));
  }
}
