package io.curvefs.client.fuse.jnr;

import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;

/** Maps fallocate, lseek and copy_file_range requests to VFS calls. Thread-safe. */
final class FuseFileRangeCallbacks {
  /** FALLOC_FL_ flags of fallocate(2). */
  private static final int KEEP_SIZE = 1;

  private static final int PUNCH_HOLE = 2;
  private static final int ZERO_RANGE = 0x10;

  /** See lseek(2). The only other value that the kernel sends is SEEK_DATA. */
  private static final int SEEK_HOLE = 4;

  private final Vfs vfs;
  private final FuseReplies replies;
  private final FuseRequestRunner requests;
  private final FuseOpcodeTranslator opcodeShim;

  FuseFileRangeCallbacks(
      Vfs vfs, FuseReplies replies, FuseRequestRunner requests, FuseOpcodeTranslator opcodeShim) {
    this.vfs = vfs;
    this.replies = replies;
    this.requests = requests;
    this.opcodeShim = opcodeShim;
  }

  void install(FuseCallbackTable callbacks) {
    callbacks.set(FuseOperation.FALLOCATE, this::fallocate);
    callbacks.set(FuseOperation.LSEEK, this::lseek);
    callbacks.set(FuseOperation.COPY_FILE_RANGE, this::copy);
  }

  private void fallocate(
      long request, long inode, long mode, long offset, long length, long fileInfo)
      throws IOException {
    long handle = FuseReplies.handle(fileInfo);
    boolean keepLength = (mode & KEEP_SIZE) != 0;
    switch ((int) mode & ~KEEP_SIZE) {
      case 0 -> vfs.space().allocate(handle, offset, length, keepLength);
      case PUNCH_HOLE -> vfs.space().punchHole(handle, offset, length);
      case ZERO_RANGE -> vfs.space().zero(handle, offset, length, keepLength);
      default -> throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    replies.done(request);
  }

  /** struct fuse_lseek_in: fh, offset, whence. */
  private void lseek(long request, long inode) throws IOException {
    boolean toHole = (int) opcodeShim.field(2) == SEEK_HOLE;
    replies.offset(request, vfs.space().seek(requests.inode(inode), opcodeShim.field(1), toHole));
  }

  /** struct fuse_copy_file_range_in: fh_in, off_in, nodeid_out, fh_out, off_out, len. */
  private void copy(long request, long inode) throws IOException {
    long bytes =
        vfs.clones()
            .copy(
                opcodeShim.field(0),
                opcodeShim.field(1),
                opcodeShim.field(3),
                opcodeShim.field(4),
                opcodeShim.field(5));
    replies.written(request, (int) bytes);
  }
}
