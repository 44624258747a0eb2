package io.curvefs.client.fuse.jnr;

import io.curvefs.libc.LibC;
import io.curvefs.libc.NativeMemory;
import java.io.IOException;

/**
 * The first request of the kernel, INIT, in which both sides say what they can do. libfuse 2.9
 * answers it as of protocol 7.19, and neither asks for requests of more than 128 KiB nor has room
 * for them. Everything else it does suits longer ones too. So its channel is given room, and what
 * is missing in its answer is added on the way: it is made to answer into a pipe. See struct
 * fuse_init_in and fuse_init_out of linux/fuse.h.
 */
final class Handshake {
  /** Requests may have as many pages as the answer says, since Linux 4.20. */
  private static final int MAX_PAGES = 1 << 22;

  /** There is a second word of flags, since Linux 5.17. */
  private static final int MORE_FLAGS = 1 << 30;

  /** In that: the kernel may read local files by itself, since Linux 6.9. */
  private static final int PASSTHROUGH = 1 << 5;

  /** Names of one directory may be looked up at the same time, since Linux 4.7. */
  private static final int PARALLEL_DIROPS = 1 << 18;

  /**
   * Listings bring attributes, since Linux 3.9: always. With READDIRPLUS_AUTO beside it only the
   * first names of a directory would have them.
   */
  private static final int DO_READDIRPLUS = 1 << 13;

  /**
   * We take setuid and setgid from files that are written to, since Linux 5.12: the kernel need not
   * ask before each write for rights that a program may have (security.capability).
   */
  private static final int HANDLE_KILLPRIV_V2 = 1 << 28;

  /** The kernel submits direct I/O without waiting for each request, since Linux 3.10. */
  private static final int ASYNC_DIO = 1 << 15;

  /** We find an inode by its number, as "." in it, and the directory above another. */
  private static final int EXPORT_SUPPORT = 1 << 4;

  /** The kernel enforces ACLs, since Linux 4.9; and leaves the umask to us, for default ones. */
  private static final int POSIX_ACL = 1 << 20;

  private static final int DONT_MASK = 1 << 6;

  /** From this minor version of the protocol on, that of Linux 3.15, the kernel sends RENAME2. */
  private static final int MINOR_WITH_RENAME2 = 23;

  private static final int PAGE_BYTES = 4096;

  /** Of the headers of a request. */
  private static final int HEADERS_BYTES_MAX = 4096;

  /** The kernel takes no shorter memory for a request (FUSE_MIN_READ_BUFFER). */
  private static final int FIRST_REQUEST_BYTES = 8192;

  /**
   * Where libfuse 2.9 keeps what {@link LibFuse#fuse_chan_bufsize} tells: behind three functions,
   * the session and the descriptor.
   */
  private static final int ROOM = 5 * Long.BYTES;

  /** struct fuse_in_header; then fuse_init_in: major, minor, max_readahead, flags, ... */
  private static final int IN_HEADER_BYTES = 40;

  private static final int IN_MINOR = IN_HEADER_BYTES + 4;
  private static final int IN_FLAGS = IN_HEADER_BYTES + 12;
  private static final int IN_MORE_FLAGS = IN_HEADER_BYTES + 16;

  /** struct fuse_out_header: len, error, unique. */
  private static final int OUT_HEADER_BYTES = 16;

  private static final int OUT_LENGTH = 0;
  private static final int OUT_ERROR = 4;

  /** Of fuse_init_out as a whole, since 7.23; libfuse answers with the first 24. */
  private static final int INIT_OUT_BYTES = 64;

  private static final int OUT_MINOR = OUT_HEADER_BYTES + 4;
  private static final int OUT_FLAGS = OUT_HEADER_BYTES + 12;
  private static final int OUT_MAX_WRITE = OUT_HEADER_BYTES + 20;

  /** Two shorts: max_pages, map_alignment. */
  private static final int OUT_MAX_PAGES = OUT_HEADER_BYTES + 28;

  private static final int OUT_MORE_FLAGS = OUT_HEADER_BYTES + 32;

  /** How many file systems may lie over one another, this one and that of a local file included. */
  private static final int OUT_MAX_STACK_DEPTH = OUT_HEADER_BYTES + 36;

  private final LibFuse libFuse;
  private final long session;
  private final long channel;

  Handshake(LibFuse libFuse, long session, long channel) {
    this.libFuse = libFuse;
    this.session = session;
    this.channel = channel;
  }

  /**
   * Room for longer requests, if this libfuse is as we know it; else it stays as it is.
   *
   * @return whether there is
   */
  private boolean makeRoom(long bytes) {
    long before = libFuse.fuse_chan_bufsize(channel);
    if (NativeMemory.getLong(channel + ROOM) != before) {
      return false;
    }
    NativeMemory.putLong(channel + ROOM, bytes);
    if (libFuse.fuse_chan_bufsize(channel) != bytes) {
      NativeMemory.putLong(channel + ROOM, before);
      return false;
    }
    return true;
  }

  /**
   * Reads the request and answers it. Must come before any other request is read.
   *
   * @param dataBytesMax of one read or write, where the kernel and this libfuse can do that much; a
   *     multiple of the page size
   * @param localFiles whether the kernel is to read local files by itself
   * @param acls whether it is to enforce ACLs
   * @throws IOException when the kernel has let go of the mount, takes no answer, or cannot read
   *     local files
   */
  void run(int dataBytesMax, boolean localFiles, boolean acls) throws IOException {
    boolean hasRoom = makeRoom(dataBytesMax + HEADERS_BYTES_MAX);
    long buffer = NativeMemory.allocate(FIRST_REQUEST_BYTES);
    long holder = NativeMemory.allocate(Long.BYTES);
    NativeMemory.putLong(holder, channel);
    int received = libFuse.fuse_chan_recv(holder, buffer, FIRST_REQUEST_BYTES);
    if (received <= IN_FLAGS) {
      throw new IOException(
          "the kernel aborted the mount (" + received + "): unmount it and mount it again");
    }
    int offeredMinor = NativeMemory.getInt(buffer + IN_MINOR);
    int offered = NativeMemory.getInt(buffer + IN_FLAGS);
    int offeredMore = (offered & MORE_FLAGS) == 0 ? 0 : NativeMemory.getInt(buffer + IN_MORE_FLAGS);
    if (localFiles && (offeredMore & PASSTHROUGH) == 0) {
      throw new IOException(
          "option passthrough needs Linux 6.9 or later, built with FUSE_PASSTHROUGH: mount without"
              + " it");
    }
    int[] pipe = new int[2];
    if (LibC.INSTANCE.pipe(pipe) != 0) {
      throw new IOException("cannot create a pipe: too many open files; see ulimit -n");
    }
    long aside = libFuse.fuse_kern_chan_new(pipe[1]);
    try {
      libFuse.fuse_session_process(session, buffer, received, aside);
      long length = OUT_HEADER_BYTES + INIT_OUT_BYTES;
      NativeMemory.clear(buffer, length);
      long answered = LibC.INSTANCE.read(pipe[0], buffer, length);
      if (answered <= OUT_MAX_WRITE) {
        throw new IOException(
            "libfuse rejected the kernel's FUSE_INIT request ("
                + answered
                + "): install libfuse 2.9 (Debian, Ubuntu: libfuse2)");
      }
      if (NativeMemory.getInt(buffer + OUT_ERROR) == 0) {
        NativeMemory.putInt(buffer + OUT_LENGTH, (int) length);
        answered = length;
        if (offeredMinor >= MINOR_WITH_RENAME2) {
          NativeMemory.putInt(buffer + OUT_MINOR, MINOR_WITH_RENAME2);
        }
        addFlags(
            buffer + OUT_FLAGS,
            offered & (DO_READDIRPLUS | HANDLE_KILLPRIV_V2 | EXPORT_SUPPORT | ASYNC_DIO));
        if (acls) {
          addFlags(buffer + OUT_FLAGS, offered & (POSIX_ACL | DONT_MASK));
        }
        if (hasRoom && (offered & MAX_PAGES) != 0) {
          addFlags(buffer + OUT_FLAGS, offered & (MAX_PAGES | PARALLEL_DIROPS));
          NativeMemory.putInt(buffer + OUT_MAX_WRITE, dataBytesMax);
          NativeMemory.putInt(buffer + OUT_MAX_PAGES, dataBytesMax / PAGE_BYTES);
        }
        if (localFiles) {
          addFlags(buffer + OUT_FLAGS, MORE_FLAGS);
          addFlags(buffer + OUT_MORE_FLAGS, PASSTHROUGH);
          NativeMemory.putInt(buffer + OUT_MAX_STACK_DEPTH, 1);
        }
      }
      if (LibC.INSTANCE.write(libFuse.fuse_chan_fd(channel), buffer, answered) != answered) {
        throw new IOException(
            "the kernel rejected the FUSE_INIT reply: check the kernel log (dmesg)");
      }
    } finally {
      libFuse.fuse_chan_destroy(aside); // closes its end of the pipe
      LibC.INSTANCE.close(pipe[0]);
    }
  }

  private static void addFlags(long address, int flags) {
    NativeMemory.putInt(address, NativeMemory.getInt(address) | flags);
  }
}
