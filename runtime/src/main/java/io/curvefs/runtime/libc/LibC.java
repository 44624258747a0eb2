package io.curvefs.runtime.libc;

import java.nio.ByteBuffer;
import jnr.ffi.LibraryLoader;
import jnr.ffi.annotations.IgnoreError;
import jnr.ffi.annotations.In;
import jnr.ffi.annotations.Out;

/**
 * The libc functions that we call; see section 2 of the manual. Pointers are passed as raw
 * addresses.
 */
@SuppressWarnings("MethodName") // named by POSIX
public interface LibC extends XattrLibC {
  /** Loaded once. */
  LibC INSTANCE = LibraryLoader.create(LibC.class).failImmediately().load("c");

  int O_WRONLY = 1;
  int O_RDWR = 2;
  int O_CREAT = 0x40;
  int O_APPEND = 0x400;

  /** Without O_CREAT: opens a block device only if it is not mounted or claimed. */
  int O_EXCL = 0x80;

  int O_NOATIME = 0x40000;
  int O_CLOEXEC = 0x80000;

  int F_SETFL = 4;
  int SEEK_END = 2;

  /** Flag for {@link #preadv2}: reads only cached data and never blocks. */
  int RWF_NOWAIT = 8;

  /** Flag for {@link #sync_file_range}: starts writeback without waiting for it. */
  int SYNC_FILE_RANGE_WRITE = 2;

  int FALLOC_FL_KEEP_SIZE = 1;
  int FALLOC_FL_PUNCH_HOLE = 2;

  /**
   * The block device ioctl(2) that discards a range, given as two 64-bit numbers: offset and
   * length.
   */
  int BLKDISCARD = 0x1277;

  int POLLIN = 1;
  int POLLOUT = 4;
  int POLLERR = 8;
  int POLLHUP = 16;

  int EFD_NONBLOCK = 0x800;
  int EFD_CLOEXEC = 0x80000;

  int POSIX_FADV_DONTNEED = 4;
  int SC_CLK_TCK = 2;

  int open(String path, int flags, int mode);

  long readlink(@In byte[] path, @Out byte[] target, long size);

  long pread(int descriptor, long buffer, long count, long offset);

  long pread(int descriptor, @Out byte[] buffer, long count, long offset);

  /** Reads to the buffer's position, and does not advance it. */
  long pread(int descriptor, @Out ByteBuffer buffer, long count, long offset);

  long preadv2(int descriptor, @In long[] vector, int count, long offset, int flags);

  long pwrite(int descriptor, long buffer, long count, long offset);

  long pwrite(int descriptor, @In byte[] buffer, long count, long offset);

  long read(int descriptor, long buffer, long count);

  long read(int descriptor, @Out byte[] buffer, long count);

  long readv(int descriptor, long vector, int count);

  long writev(int descriptor, long vector, int count);

  long write(int descriptor, long buffer, long count);

  long write(int descriptor, @In byte[] buffer, long count);

  long lseek(int descriptor, long offset, int whence);

  int fcntl(int descriptor, int command, long argument);

  int fdatasync(int descriptor);

  int sync_file_range(int descriptor, long offset, long count, int flags);

  int fallocate(int descriptor, int mode, long offset, long length);

  int ioctl(int descriptor, long request, long argument);

  int poll(long descriptors, long count, int timeoutMillis);

  int eventfd(int value, int flags);

  int setsockopt(int descriptor, int level, int option, long value, int length);

  int socket(int domain, int type, int protocol);

  int bind(int descriptor, @In byte[] address, int length);

  int listen(int descriptor, int backlog);

  int accept4(int descriptor, long address, long length, int flags);

  int connect(int descriptor, @In byte[] address, int length);

  long sendmsg(int descriptor, long header, int flags);

  long recvmsg(int descriptor, long header, int flags);

  int dup2(int from, int to);

  int flock(int descriptor, int operation);

  int memfd_create(String name, int flags);

  int statfs(String path, long[] result);

  int prctl(int option, long argument);

  int getpriority(int which, int who);

  int setpriority(int which, int who, int nice);

  int sched_getscheduler(int thread);

  int sched_setscheduler(int thread, int policy, @In int[] priority);

  int unshare(int flags);

  long signal(int signal, long handler);

  int siginterrupt(int signal, int interrupts);

  int pipe(@Out int[] descriptors);

  int chdir(String path);

  int statvfs(@In byte[] path, @Out long[] fields);

  int ftruncate(int descriptor, long length);

  int fsync(int descriptor);

  void sync();

  /** Returns the error instead of setting errno. */
  int posix_fadvise(int descriptor, long offset, long length, int advice);

  int madvise(long address, long length, int advice);

  /** Returns the free memory of all arenas to the system; see malloc_trim(3). */
  int malloc_trim(long keptBytes);

  long getxattr(@In byte[] path, String name, @Out byte[] value, long size);

  /** The time is two longs: seconds and nanoseconds. */
  @IgnoreError
  int clock_gettime(int clock, long time);

  long sysconf(int name);

  String strerror(int error);

  /**
   * Offsets are passed as arrays: with six plain numbers, as for null offsets, the call fails with
   * EINVAL through jnr-ffi.
   */
  long copy_file_range(
      int from, @In long[] fromOffset, int to, @In long[] toOffset, long bytes, int flags);

  int mknod(@In byte[] path, int mode, long device);

  int chmod(@In byte[] path, int mode);

  int lchown(@In byte[] path, int uid, int gid);

  int utimensat(int directory, @In byte[] path, @In long[] times, int flags);

  long llistxattr(@In byte[] path, @Out byte[] names, long size);

  long fgetxattr(int descriptor, @In byte[] name, @Out byte[] value, long size);

  long lgetxattr(@In byte[] path, @In byte[] name, @Out byte[] value, long size);

  int lsetxattr(@In byte[] path, @In byte[] name, @In byte[] value, long size, int flags);

  int lremovexattr(@In byte[] path, @In byte[] name);
}
