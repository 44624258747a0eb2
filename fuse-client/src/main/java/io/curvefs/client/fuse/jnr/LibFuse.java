package io.curvefs.client.fuse.jnr;

import jnr.ffi.annotations.IgnoreError;
import jnr.ffi.annotations.Out;

/**
 * Bindings to the libfuse 2.9 functions that the mount calls, with addresses as plain numbers.
 * jnr-fuse binds only the path-based API. See fuse_lowlevel.h for each function.
 */
@SuppressWarnings({"MethodName", "checkstyle:MethodName"}) // named by libfuse
public interface LibFuse {
  long fuse_mount(long mountPoint, long args);

  void fuse_unmount(long mountPoint, long channel);

  long fuse_lowlevel_new(long args, long operations, long operationsBytes, long userData);

  void fuse_session_add_chan(long session, long channel);

  /** Returns the buffer size for the largest request. */
  long fuse_chan_bufsize(long channel);

  /** Creates a channel over a descriptor, which is closed when the channel is destroyed. */
  long fuse_kern_chan_new(int descriptor);

  int fuse_chan_fd(long channel);

  void fuse_chan_destroy(long channel);

  /** Returns the size of the received request, 0 if the mount is gone, or a negative errno. */
  int fuse_chan_recv(long channelHolder, long buffer, long bytes);

  void fuse_session_process(long session, long request, long bytes, long channel);

  @IgnoreError
  long fuse_req_ctx(long request);

  int fuse_req_getgroups(long request, int size, @Out int[] groups);

  int fuse_reply_err(long request, int errno);

  int fuse_reply_entry(long request, long entry);

  int fuse_reply_create(long request, long entry, long fileInfo);

  int fuse_reply_attr(long request, long stat, double timeoutSeconds);

  int fuse_reply_readlink(long request, long target);

  int fuse_reply_write(long request, long count);

  int fuse_reply_buf(long request, long buffer, long size);

  int fuse_reply_iov(long request, long vector, int count);

  int fuse_reply_statfs(long request, long statvfs);

  int fuse_reply_xattr(long request, long count);

  int fuse_reply_lock(long request, long lock);

  int fuse_reply_bmap(long request, long number);

  int fuse_req_interrupted(long request);
}
