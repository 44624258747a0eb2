package io.curvefs.client.fuse.jnr;

import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * Handles the kernel's first request, INIT, which negotiates capabilities. libfuse 2.9 replies with
 * protocol 7.19, and neither asks for requests above 128 KiB nor has buffers for them, although it
 * otherwise handles them correctly. This class therefore enlarges the channel's buffer size, has
 * libfuse reply into a pipe, and adds the missing fields before forwarding the reply. See struct
 * fuse_init_in and fuse_init_out of linux/fuse.h.
 *
 * <p>Requests of 1 MiB speed up writes to an in-memory volume by 13 to 28 %, and leave reads
 * unchanged. Listings always have attributes, at 10 to 33 % more CPU time for names alone, or
 * {@code du} would gain nothing.
 */
final class FuseInitHandshake {
  /** Requests may have as many pages as the reply specifies, since Linux 4.20. */
  private static final int MAX_PAGES = 1 << 22;

  /** There is a second word of flags, since Linux 5.17. */
  private static final int MORE_FLAGS = 1 << 30;

  /** In the second word: the kernel may read backing files directly, since Linux 6.9. */
  private static final int PASSTHROUGH = 1 << 5;

  /** In the second word: the kernel can resend unanswered requests, since Linux 6.9. */
  private static final int HAS_RESEND = 1 << 7;

  /** In the second word: the file system may have id-mapped mounts, since Linux 6.12. */
  private static final int ALLOW_IDMAP = 1 << 8;

  /** Lookups in one directory may run concurrently, since Linux 4.7. */
  private static final int PARALLEL_DIROPS = 1 << 18;

  /**
   * Listings always include attributes, since Linux 3.9. With READDIRPLUS_AUTO as well, only the
   * first entries of a directory would.
   */
  private static final int DO_READDIRPLUS = 1 << 13;

  /**
   * The mount clears setuid and setgid on write, since Linux 5.12, so the kernel need not query
   * security.capability before each write.
   */
  private static final int HANDLE_KILLPRIV_V2 = 1 << 28;

  /** The kernel submits direct I/O without waiting for each request, since Linux 3.10. */
  private static final int ASYNC_DIO = 1 << 15;

  /**
   * The mount supports lookups of "." and "..", which find an inode by its number and a directory's
   * parent.
   */
  private static final int EXPORT_SUPPORT = 1 << 4;

  /**
   * The kernel enforces ACLs, since Linux 4.9, and leaves the umask to the mount because of default
   * ACLs.
   */
  private static final int POSIX_ACL = 1 << 20;

  private static final int DONT_MASK = 1 << 6;

  /** The first minor protocol version (Linux 3.15) in which the kernel sends RENAME2. */
  private static final int MINOR_WITH_RENAME2 = 23;

  /** The maximum size of a request's headers. */
  private static final int HEADERS_BYTES_MAX = 4096;

  /** The smallest request buffer that the kernel accepts (FUSE_MIN_READ_BUFFER). */
  private static final int FIRST_REQUEST_BYTES = 8192;

  /**
   * The offset at which libfuse 2.9 stores the value of {@link LibFuse#fuse_chan_bufsize}: after
   * three function pointers, the session and the descriptor.
   */
  private static final int BUFSIZE_OFFSET = 5 * Long.BYTES;

  /** struct fuse_in_header; then fuse_init_in: major, minor, max_readahead, flags, ... */
  private static final int IN_HEADER_BYTES = 40;

  private static final int IN_UNIQUE = 8;
  private static final int IN_MINOR = IN_HEADER_BYTES + 4;
  private static final int IN_FLAGS = IN_HEADER_BYTES + 12;
  private static final int IN_MORE_FLAGS = IN_HEADER_BYTES + 16;

  /** struct fuse_out_header: len, error, unique. */
  private static final int OUT_HEADER_BYTES = 16;

  private static final int OUT_LENGTH = 0;
  private static final int OUT_ERROR = 4;

  /** The full size of fuse_init_out since 7.23. libfuse sends only the first 24 bytes. */
  private static final int INIT_OUT_BYTES = 64;

  private static final int OUT_MINOR = OUT_HEADER_BYTES + 4;
  private static final int OUT_FLAGS = OUT_HEADER_BYTES + 12;
  private static final int OUT_MAX_WRITE = OUT_HEADER_BYTES + 20;

  /** Two shorts: max_pages, map_alignment. */
  private static final int OUT_MAX_PAGES = OUT_HEADER_BYTES + 28;

  private static final int OUT_MORE_FLAGS = OUT_HEADER_BYTES + 32;

  /** The maximum depth of stacked file systems, including this one and that of a backing file. */
  private static final int OUT_MAX_STACK_DEPTH = OUT_HEADER_BYTES + 36;

  private final LibFuse libFuse;
  private final long session;
  private final long channel;

  FuseInitHandshake(LibFuse libFuse, long session, long channel) {
    this.libFuse = libFuse;
    this.session = session;
    this.channel = channel;
  }

  /**
   * Enlarges the channel's buffer size if libfuse has the expected struct layout, and otherwise
   * leaves it unchanged.
   *
   * @return whether it was enlarged
   */
  private boolean enlargeBuffer(long bytes) {
    long before = libFuse.fuse_chan_bufsize(channel);
    if (NativeMemory.getLong(channel + BUFSIZE_OFFSET) != before) {
      return false;
    }
    NativeMemory.putLong(channel + BUFSIZE_OFFSET, bytes);
    if (libFuse.fuse_chan_bufsize(channel) != bytes) {
      NativeMemory.putLong(channel + BUFSIZE_OFFSET, before);
      return false;
    }
    return true;
  }

  static boolean offersResend(byte[] request) {
    return (offeredMore(request) & HAS_RESEND) != 0;
  }

  /**
   * Whether an interrupt has its request's id plus one, as since Linux 4.20. Requests then have
   * even ids; before, INIT had the id 1.
   */
  static boolean hasDerivedInterruptIds(byte[] request) {
    return ByteBuffer.wrap(request).order(ByteOrder.nativeOrder()).getLong(IN_UNIQUE) % 2 == 0;
  }

  private static int offeredMore(byte[] request) {
    return (field(request, IN_FLAGS) & MORE_FLAGS) == 0 ? 0 : field(request, IN_MORE_FLAGS);
  }

  private static int field(byte[] request, int offset) {
    return ByteBuffer.wrap(request).order(ByteOrder.nativeOrder()).getInt(offset);
  }

  /** Reads the INIT request of a new mount. */
  byte[] receive() throws IOException {
    long buffer = NativeMemory.allocate(FIRST_REQUEST_BYTES);
    long holder = NativeMemory.allocate(Long.BYTES);
    NativeMemory.putLong(holder, channel);
    int received = libFuse.fuse_chan_recv(holder, buffer, FIRST_REQUEST_BYTES);
    if (received <= IN_FLAGS) {
      throw new IOException(
          "the kernel aborted the mount (" + received + "): unmount it and mount it again");
    }
    byte[] request = new byte[received];
    NativeMemory.buffer(buffer, received).get(request);
    return request;
  }

  /**
   * Passes the INIT request to libfuse, and replies to it. Must run before any other request is
   * read.
   *
   * @param isAnswered whether an earlier worker has replied, so that only libfuse needs the request
   * @throws IOException if the kernel has aborted the mount, rejects the reply, or does not support
   *     one of the options
   */
  void run(byte[] request, boolean isAnswered, FuseOptions options) throws IOException {
    boolean localFiles = !options.localFiles().isEmpty();
    boolean isEnlarged = enlargeBuffer(FuseReplies.DATA_BYTES_MAX + HEADERS_BYTES_MAX);
    long buffer = NativeMemory.allocate(FIRST_REQUEST_BYTES);
    NativeMemory.buffer(buffer, request.length).put(request);
    int offeredMinor = field(request, IN_MINOR);
    int offered = field(request, IN_FLAGS);
    int offeredMore = offeredMore(request);
    if (localFiles && (offeredMore & PASSTHROUGH) == 0) {
      throw new IOException(
          "option passthrough needs Linux 6.9 or later, built with FUSE_PASSTHROUGH: mount without"
              + " it");
    }
    if (options.idmap() && (offeredMore & ALLOW_IDMAP) == 0) {
      throw new IOException("option idmap needs Linux 6.12 or later: mount without it");
    }
    int[] pipe = new int[2];
    if (LibC.INSTANCE.pipe(pipe) != 0) {
      throw new IOException("cannot create a pipe: too many open files; see ulimit -n");
    }
    long pipeChannel = libFuse.fuse_kern_chan_new(pipe[1]);
    try {
      libFuse.fuse_session_process(session, buffer, request.length, pipeChannel);
      long length = OUT_HEADER_BYTES + INIT_OUT_BYTES;
      NativeMemory.clear(buffer, length);
      long replyBytes = LibC.INSTANCE.read(pipe[0], buffer, length);
      if (replyBytes <= OUT_MAX_WRITE) {
        throw new IOException(
            "libfuse rejected the kernel's FUSE_INIT request ("
                + replyBytes
                + "): install libfuse 2.9 (Debian, Ubuntu: libfuse2)");
      }
      if (NativeMemory.getInt(buffer + OUT_ERROR) == 0) {
        NativeMemory.putInt(buffer + OUT_LENGTH, (int) length);
        replyBytes = length;
        if (offeredMinor >= MINOR_WITH_RENAME2) {
          NativeMemory.putInt(buffer + OUT_MINOR, MINOR_WITH_RENAME2);
        }
        addFlags(
            buffer + OUT_FLAGS,
            offered & (DO_READDIRPLUS | HANDLE_KILLPRIV_V2 | EXPORT_SUPPORT | ASYNC_DIO));
        if (options.acls()) {
          addFlags(buffer + OUT_FLAGS, offered & (POSIX_ACL | DONT_MASK));
        }
        if (isEnlarged && (offered & MAX_PAGES) != 0) {
          addFlags(buffer + OUT_FLAGS, offered & (MAX_PAGES | PARALLEL_DIROPS));
          NativeMemory.putInt(buffer + OUT_MAX_WRITE, FuseReplies.DATA_BYTES_MAX);
          NativeMemory.putInt(buffer + OUT_MAX_PAGES, maxPages(NativeMemory.PAGE_BYTES));
        }
        if (options.idmap()) {
          addFlags(buffer + OUT_FLAGS, MORE_FLAGS);
          addFlags(buffer + OUT_MORE_FLAGS, ALLOW_IDMAP);
        }
        if (localFiles) {
          addFlags(buffer + OUT_FLAGS, MORE_FLAGS);
          addFlags(buffer + OUT_MORE_FLAGS, PASSTHROUGH);
          NativeMemory.putInt(buffer + OUT_MAX_STACK_DEPTH, 1);
        }
      }
      if (!isAnswered
          && LibC.INSTANCE.write(libFuse.fuse_chan_fd(channel), buffer, replyBytes) != replyBytes) {
        throw new IOException(
            "the kernel rejected the FUSE_INIT reply: check the kernel log (dmesg)");
      }
    } finally {
      libFuse.fuse_chan_destroy(pipeChannel); // closes its end of the pipe
      LibC.INSTANCE.close(pipe[0]);
    }
  }

  /** The kernel counts in its own pages, and no request may exceed our buffers. */
  static int maxPages(int pageBytes) {
    return FuseReplies.DATA_BYTES_MAX / pageBytes;
  }

  private static void addFlags(long address, int flags) {
    NativeMemory.putInt(address, NativeMemory.getInt(address) | flags);
  }
}
