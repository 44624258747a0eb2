package io.curvefs.client.mount;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * The Unix socket between an old and a new worker. It carries text messages with descriptors, which
 * Java's sockets cannot pass; see unix(7) and cmsg(3).
 */
final class HandoverSocket implements AutoCloseable {
  /** The socket's name in its directory. */
  static final String FILE = "socket";

  /** The name of that directory, up to its random part. */
  static final String DIRECTORY_PREFIX = "curvefs-handover-";

  /**
   * The name of an empty file in that directory, up to its random part. Only the owner can list the
   * directory, so knowing the name authenticates a caller whose uid the kernel does not send.
   */
  static final String SECRET_PREFIX = "secret-";

  /** The most descriptors in one message. */
  static final int DESCRIPTORS_MAX = 8;

  private static final LibC LIBC = LibC.INSTANCE;
  private static final short AF_UNIX = 1;
  private static final int SOCK_SEQPACKET = 5;
  private static final int SOL_SOCKET = 1;
  private static final int SCM_RIGHTS = 1;
  private static final int MSG_NOSIGNAL = 0x4000;
  private static final int MSG_CMSG_CLOEXEC = 0x40000000;

  /** struct sockaddr_un. */
  private static final int ADDRESS_BYTES = 110;

  // One allocation holds a struct msghdr, its iovec, its control message and the text.
  private static final int HEADER_VECTOR = 16;
  private static final int HEADER_VECTOR_COUNT = 24;
  private static final int HEADER_CONTROL = 32;
  private static final int HEADER_CONTROL_BYTES = 40;
  private static final int VECTOR = 64;
  private static final int CONTROL = 80;
  private static final int CONTROL_HEADER_BYTES = 16;
  private static final int TEXT = 128;
  private static final int TEXT_BYTES_MAX = 32 << 10;

  private final int descriptor;

  /**
   * A received message.
   *
   * @param text empty if the other side has closed the socket
   */
  record HandoverMessage(String text, List<Integer> descriptors) {}

  private HandoverSocket(int descriptor) {
    this.descriptor = descriptor;
  }

  /** Returns the directory in which both workers expect the socket's directory. */
  static Path parentDirectory() {
    return Path.of(
        Objects.requireNonNullElse(
            System.getenv("CURVEFS_HANDOVER_DIR"), System.getProperty("java.io.tmpdir")));
  }

  static HandoverSocket listen(Path directory) throws IOException {
    return open(directory, true);
  }

  static HandoverSocket connect(Path directory) throws IOException {
    return open(directory, false);
  }

  private static HandoverSocket open(Path directory, boolean listens) throws IOException {
    // An address has at most 107 bytes, so it names the directory by a descriptor.
    int parent = (int) check(LIBC.open(directory.toString(), LibC.O_CLOEXEC, 0), "open");
    byte[] address =
        ByteBuffer.allocate(ADDRESS_BYTES)
            .order(ByteOrder.nativeOrder())
            .putShort(AF_UNIX)
            .put(("/proc/self/fd/" + parent + "/" + FILE).getBytes(StandardCharsets.US_ASCII))
            .array();
    int socket = LIBC.socket(AF_UNIX, SOCK_SEQPACKET | LibC.O_CLOEXEC, 0);
    try {
      check(socket, "socket");
      if (listens) {
        check(LIBC.bind(socket, address, address.length), "bind");
        check(LIBC.listen(socket, 1), "listen");
      } else {
        check(LIBC.connect(socket, address, address.length), "connect");
      }
      return new HandoverSocket(socket);
    } catch (IOException e) {
      LIBC.close(socket);
      throw e;
    } finally {
      LIBC.close(parent);
    }
  }

  HandoverSocket accept(Duration timeout) throws IOException {
    requireReadable(timeout);
    return new HandoverSocket(
        (int) check(LIBC.accept4(descriptor, 0, 0, LibC.O_CLOEXEC), "accept"));
  }

  /** Sends a text that is not empty, with up to {@link #DESCRIPTORS_MAX} descriptors. */
  void send(String text, int... descriptors) throws IOException {
    byte[] bytes = FileNameCodec.bytes(text);
    int controlBytes =
        descriptors.length == 0 ? 0 : CONTROL_HEADER_BYTES + descriptors.length * Integer.BYTES;
    long header = allocateMessage(bytes.length, controlBytes);
    try {
      NativeMemory.putString(header + TEXT, bytes);
      NativeMemory.buffer(header + CONTROL, TEXT - CONTROL)
          .order(ByteOrder.nativeOrder())
          .putLong(controlBytes)
          .putInt(SOL_SOCKET)
          .putInt(SCM_RIGHTS)
          .asIntBuffer()
          .put(descriptors);
      check(LIBC.sendmsg(descriptor, header, MSG_NOSIGNAL), "send");
    } finally {
      NativeMemory.free(header);
    }
  }

  HandoverMessage receive(Duration timeout) throws IOException {
    requireReadable(timeout);
    long header = allocateMessage(TEXT_BYTES_MAX, TEXT - CONTROL);
    try {
      byte[] text =
          new byte[(int) check(LIBC.recvmsg(descriptor, header, MSG_CMSG_CLOEXEC), "receive")];
      NativeMemory.buffer(header + TEXT, TEXT_BYTES_MAX).get(text);
      List<Integer> descriptors = new ArrayList<>();
      long controlBytes = NativeMemory.getLong(header + CONTROL);
      for (int at = CONTROL_HEADER_BYTES; at < controlBytes; at += Integer.BYTES) {
        descriptors.add(NativeMemory.getInt(header + CONTROL + at));
      }
      return new HandoverMessage(FileNameCodec.of(text), descriptors);
    } finally {
      NativeMemory.free(header);
    }
  }

  private static long allocateMessage(int textBytes, int controlBytes) {
    long header = NativeMemory.allocate(TEXT + textBytes + 1L);
    NativeMemory.putLong(header + HEADER_VECTOR, header + VECTOR);
    NativeMemory.putLong(header + HEADER_VECTOR_COUNT, 1);
    NativeMemory.putLong(header + HEADER_CONTROL, header + CONTROL);
    NativeMemory.putLong(header + HEADER_CONTROL_BYTES, controlBytes);
    NativeMemory.putLong(header + VECTOR, header + TEXT);
    NativeMemory.putLong(header + VECTOR + Long.BYTES, textBytes);
    return header;
  }

  /** Waits for a message, a connection or the end of the socket; false after the timeout. */
  boolean awaitReadable(Duration timeout) {
    long poll = NativeMemory.allocate(Long.BYTES);
    NativeMemory.putInt(poll, descriptor);
    NativeMemory.putShort(poll + Integer.BYTES, (short) LibC.POLLIN);
    int ready;
    do {
      ready = LIBC.poll(poll, 1, (int) timeout.toMillis());
    } while (ready < 0 && Errno.last() == Errno.EINTR);
    NativeMemory.free(poll);
    return ready > 0;
  }

  private void requireReadable(Duration timeout) throws IOException {
    if (!awaitReadable(timeout)) {
      throw new IOException("the other worker has not responded for " + timeout.toSeconds() + " s");
    }
  }

  private static long check(long result, String call) throws IOException {
    if (result < 0) {
      throw new IOException("handover socket: " + call + " failed: " + Errno.text(Errno.last()));
    }
    return result;
  }

  @Override
  public void close() {
    LIBC.close(descriptor);
  }
}
