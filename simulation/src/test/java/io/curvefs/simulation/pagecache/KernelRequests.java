package io.curvefs.simulation.pagecache;

import io.curvefs.client.pagecache.OpenReply;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.time.Duration;

/**
 * The requests that a {@link SimulatedKernel} sends to its mount. Each blocks until the kernel has
 * the reply. Those that are answered with attributes return the length.
 */
interface KernelRequests {
  record Opened(long handle, OpenReply reply) {}

  /** Returns the timeout of the attributes that the calling thread has just received. */
  Duration attributeTimeout();

  /** Returns the number of requests of a kind that the mount has answered. */
  long answered(String opcode);

  /** Also stands for a lookup. */
  long getattr(InodeId inode) throws IOException;

  long getattrForRead(InodeId inode, long handle) throws IOException;

  long truncate(InodeId inode, long length) throws IOException;

  long resetLength(InodeId inode) throws IOException;

  Opened open(InodeId inode, Flags flags, int thread) throws IOException;

  void expectRetry(int thread);

  byte[] read(InodeId inode, long handle, long offset, int count, boolean fillsPages)
      throws IOException;

  void write(InodeId inode, Descriptor file, long offset, byte[] bytes) throws IOException;

  void writeBack(InodeId inode, long handle, long offset, byte[] bytes) throws IOException;

  void fsync(long handle) throws IOException;

  void flush(InodeId inode, long handle) throws IOException;

  void release(long handle);
}
