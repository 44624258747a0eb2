package io.curvefs.simulation.pagecache;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.client.vfs.FileRequests;
import io.curvefs.client.vfs.OpenFlags;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.simulation.SplitChecker;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;

/**
 * Carries the kernel's requests to the mount, as {@code FuseOperations} does. Each request and each
 * reply can be overtaken by others.
 */
final class FuseRequests implements KernelRequests {
  private static final long LOCK_OWNER = 1;
  private static final Duration ATTRIBUTE_TIMEOUT = Duration.ofSeconds(1);

  private final SimulatedKernel kernel;
  private final Supplier<Vfs> vfs;
  private final Map<String, Long> answered = new HashMap<>();
  private long lastId;
  private Duration attributeTimeout = ATTRIBUTE_TIMEOUT;

  private record AttributeReply(long length, Duration timeout) {}

  @FunctionalInterface
  private interface Handler<T> {
    T serve(Vfs mount) throws IOException;
  }

  FuseRequests(SimulatedKernel kernel, Supplier<Vfs> vfs) {
    this.kernel = kernel;
    this.vfs = vfs;
  }

  @Override
  public long answered(String opcode) {
    return answered.getOrDefault(opcode, 0L);
  }

  /** Does not wait in a finally block, through which the threads of a killed process end. */
  @CanIgnoreReturnValue
  private <T> T send(String opcode, Object arguments, Handler<T> handler) throws IOException {
    trace(() -> opcode + " " + arguments);
    kernel.preempt(Delay.REQUEST);
    T reply;
    try {
      reply = handler.serve(vfs.get());
    } catch (IOException e) {
      deliver(opcode, arguments, e);
      throw e;
    }
    deliver(opcode, arguments, reply);
    return reply;
  }

  private void deliver(String opcode, Object arguments, Object reply) {
    answered.merge(opcode, 1L, Long::sum);
    kernel.preempt(Delay.REPLY);
    trace(() -> opcode + " " + arguments + " -> " + reply);
  }

  private void trace(Supplier<String> line) {
    kernel.process.simulation().trace(() -> "FUSE " + line.get());
  }

  private static int bits(Flags flags) {
    return switch (flags) {
      case O_RDONLY -> OpenFlags.READ_ONLY;
      case O_RDWR -> OpenFlags.READ_WRITE;
      case O_WRONLY_APPEND -> OpenFlags.WRITE_ONLY | OpenFlags.APPEND;
      case O_RDWR_APPEND -> OpenFlags.READ_WRITE | OpenFlags.APPEND;
    };
  }

  /** Returns the length in the reply. */
  private long sendForAttributes(String opcode, InodeId inode, Handler<Attributes> handler)
      throws IOException {
    AttributeReply reply =
        send(
            opcode,
            inode,
            mount -> {
              Attributes file = handler.serve(mount);
              return new AttributeReply(
                  file.length(), mount.attributeTimeout(file, ATTRIBUTE_TIMEOUT));
            });
    attributeTimeout = reply.timeout;
    return reply.length;
  }

  @Override
  public Duration attributeTimeout() {
    return attributeTimeout;
  }

  @Override
  public long getattr(InodeId inode) throws IOException {
    return sendForAttributes("GETATTR", inode, mount -> mount.requests().getattr(inode));
  }

  @Override
  public long getattrForRead(InodeId inode, long handle) throws IOException {
    return sendForAttributes(
        "GETATTR", inode, mount -> mount.requests().getattrForRead(inode, handle));
  }

  @Override
  public long truncate(InodeId inode, long length) throws IOException {
    SetAttributes.Builder set =
        SetAttributes.newBuilder().setInode(inode.value()).setLength(length);
    return sendForAttributes("SETATTR", inode, mount -> mount.requests().setattr(set));
  }

  @Override
  public long resetLength(InodeId inode) throws IOException {
    return sendForAttributes("SETATTR", inode, mount -> mount.requests().resetLength(inode));
  }

  @Override
  public Opened open(InodeId inode, Flags flags, int thread) throws IOException {
    return send(
        "OPEN",
        inode + " " + flags,
        mount -> {
          OpenResult opened = mount.requests().open(inode, bits(flags), thread);
          try {
            return new Opened(opened.handle(), mount.requests().finishOpen(opened, bits(flags)));
          } catch (IOException e) {
            mount.handles().release(opened.handle());
            throw e;
          }
        });
  }

  @Override
  public void expectRetry(int thread) {
    vfs.get().paths().expectRetry(thread);
  }

  @Override
  public byte[] read(InodeId inode, long handle, long offset, int count, boolean fillsPages)
      throws IOException {
    FileRequests.Io io =
        new FileRequests.Io(++lastId, inode, handle, offset, OpenFlags.READ_ONLY, fillsPages);
    ByteBuffer reply = ByteBuffer.allocate(count);
    send(
        "READ",
        io,
        mount -> {
          mount.requests().read(io, reply);
          return reply.position();
        });
    return Arrays.copyOf(reply.array(), reply.position());
  }

  @Override
  public void write(InodeId inode, Descriptor file, long offset, byte[] bytes) throws IOException {
    FileRequests.Io io =
        new FileRequests.Io(++lastId, inode, file.handle, offset, bits(file.flags), !file.isDirect);
    send("WRITE", io, mount -> mount.requests().write(io, ByteBuffer.wrap(bytes)));
  }

  @Override
  public void writeBack(InodeId inode, long handle, long offset, byte[] bytes) throws IOException {
    send(
        "WRITE",
        inode + " mapped at " + offset,
        mount -> {
          boolean isOnePage = bytes.length <= KernelInode.PAGE;
          mount.writes().writePages(handle, offset, ByteBuffer.wrap(bytes), isOnePage);
          return bytes.length;
        });
  }

  @Override
  public void fsync(long handle) throws IOException {
    send(
        "FSYNC",
        handle,
        mount -> {
          mount.writes().flush(handle);
          return 0;
        });
  }

  @Override
  public void flush(InodeId inode, long handle) throws IOException {
    send(
        "FLUSH",
        inode,
        mount -> {
          mount.requests().flush(inode, handle, LOCK_OWNER);
          return 0;
        });
  }

  @Override
  public void release(long handle) {
    try {
      send(
          "RELEASE",
          handle,
          mount -> {
            mount.handles().release(handle);
            return 0;
          });
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      kernel.count("release-failed");
    }
  }
}
