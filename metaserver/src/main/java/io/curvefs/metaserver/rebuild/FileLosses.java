package io.curvefs.metaserver.rebuild;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;

/** Notes the losses of each inode of a file system in the scratch rows, until its path is known. */
record FileLosses(int fileSystem, ScratchRows scratch) {
  /** No table of {@link RowKeys} has this byte. */
  private static final byte TABLE = 0x04;

  private byte[] key(long inode) {
    return ByteBuffer.allocate(13).put(TABLE).putInt(fileSystem).putLong(inode).array();
  }

  void add(long inode, FileLoss loss) {
    scratch.put(key(inode), new byte[] {(byte) (bits(inode) | bit(loss))});
  }

  List<FileLoss> get(long inode) {
    int bits = bits(inode);
    return Arrays.stream(FileLoss.values()).filter(loss -> (bits & bit(loss)) != 0).toList();
  }

  private int bits(long inode) {
    byte[] stored = scratch.get(key(inode));
    return stored == null ? 0 : stored[0];
  }

  @SuppressWarnings("EnumOrdinal") // the scratch rows do not outlast the process
  private static int bit(FileLoss loss) {
    return 1 << loss.ordinal();
  }
}
