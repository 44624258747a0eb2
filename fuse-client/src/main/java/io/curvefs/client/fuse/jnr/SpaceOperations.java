package io.curvefs.client.fuse.jnr;

import io.curvefs.client.fuse.jnr.Callbacks.Place;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import java.io.IOException;

/** Maps fallocate, lseek and copy_file_range requests to VFS calls. Thread-safe. */
final class SpaceOperations {
  /** FALLOC_FL_ flags of fallocate(2). */
  private static final int KEEP_SIZE = 1;

  private static final int PUNCH_HOLE = 2;
  private static final int ZERO_RANGE = 0x10;

  /** See lseek(2). The only other value that the kernel sends is SEEK_DATA. */
  private static final int SEEK_HOLE = 4;

  private final Vfs vfs;
  private final Replies replies;
  private final Requests requests;
  private final NewerRequests newer;

  SpaceOperations(Vfs vfs, Replies replies, Requests requests, NewerRequests newer) {
    this.vfs = vfs;
    this.replies = replies;
    this.requests = requests;
    this.newer = newer;
  }

  void install(Callbacks callbacks) {
    callbacks.set(Place.FALLOCATE, this::fallocate);
    callbacks.set(Place.LSEEK, this::lseek);
    callbacks.set(Place.COPY_FILE_RANGE, this::copy);
  }

  private void fallocate(
      long request, long inode, long mode, long offset, long length, long fileInfo)
      throws IOException {
    long handle = Replies.handle(fileInfo);
    boolean keepLength = (mode & KEEP_SIZE) != 0;
    switch ((int) mode & ~KEEP_SIZE) {
      case 0 -> vfs.space().allocate(handle, offset, length, keepLength);
      case PUNCH_HOLE -> vfs.space().punchHole(handle, offset, length);
      case ZERO_RANGE -> vfs.space().zero(handle, offset, length, keepLength);
      default -> throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    replies.done(request);
  }

  /** struct fuse_lseek_in: fh, offset, whence. */
  private void lseek(long request, long inode) throws IOException {
    boolean toHole = (int) newer.field(2) == SEEK_HOLE;
    replies.offset(request, vfs.space().seek(requests.inode(inode), newer.field(1), toHole));
  }

  /** struct fuse_copy_file_range_in: fh_in, off_in, nodeid_out, fh_out, off_out, len. */
  private void copy(long request, long inode) throws IOException {
    long bytes =
        vfs.clones()
            .copy(newer.field(0), newer.field(1), newer.field(3), newer.field(4), newer.field(5));
    replies.written(request, (int) bytes);
  }
}
