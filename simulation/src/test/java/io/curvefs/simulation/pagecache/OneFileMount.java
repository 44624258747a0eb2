package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.CellFile.CELL;
import static io.curvefs.simulation.pagecache.CellFile.ID;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.pagecache.CacheValidity;
import io.curvefs.client.pagecache.CachedHandle;
import io.curvefs.client.pagecache.KernelWrite;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;

/**
 * Calls a real {@link PageCache} as {@code FileRequests} does, for a {@link CellFile} whose writes
 * are committed at once. Unlike a real mount, it starts in microseconds. It has no mappings.
 */
final class OneFileMount implements KernelRequests {
  /** Nothing is lost here, so all handles can share two records that never change. */
  private static final FileHandleRecord READER = record(false);

  private static final FileHandleRecord WRITER = record(true);

  private final SimulatedKernel kernel;
  private final CellFile file;
  private final BiConsumer<Delay, String> delays;
  private final FileIo data;
  private final Map<Long, Handle> handles = new TreeMap<>();
  private final Set<Long> writtenEnds = new HashSet<>();
  private PageCache cache;
  private long lastId;

  private record Handle(CachedHandle cached, FileHandleRecord saved) {}

  @FunctionalInterface
  private interface Handler<T> {
    T serve() throws IOException;
  }

  /** Creates a mount that reports each place of a delay, with the opcode of its request. */
  OneFileMount(SimulatedKernel kernel, CellFile file, BiConsumer<Delay, String> delays) {
    this.kernel = kernel;
    this.file = file;
    this.delays = delays;
    this.cache = new PageCache(kernel, kernel.process, 100);
    this.data =
        (FileIo)
            Proxy.newProxyInstance(
                FileIo.class.getClassLoader(),
                new Class<?>[] {FileIo.class},
                (proxy, method, arguments) -> serveData(method.getName(), (long) arguments[0]));
  }

  private static FileHandleRecord record(boolean isWritable) {
    return FileHandleRecord.add(MountState.inMemory(), ID, 1, 0, isWritable);
  }

  private boolean serveData(String method, long offset) {
    if (method.equals("hasAppendedPastEnd")) {
      return offset > (long) file.cells() * CELL;
    } else if (method.equals("commitAppends")) {
      delays.accept(Delay.SERVER, "an upload");
      return false;
    }
    throw new UnsupportedOperationException(method);
  }

  /** Replaces the worker while no request is in flight. */
  void restart() {
    cache = new PageCache(kernel, kernel.process, 100);
    handles.replaceAll((id, old) -> new Handle(cache.open(ID, null, old.saved), old.saved));
  }

  @Override
  public Duration attributeTimeout() {
    return Duration.ofSeconds(1);
  }

  /** Whether a write has ended at this offset according to the kernel. */
  boolean hasWrittenTo(long end) {
    return writtenEnds.contains(end);
  }

  long timeouts() {
    return cache.timeouts();
  }

  @CanIgnoreReturnValue
  private <T> T send(String opcode, Handler<T> handler) throws IOException {
    delays.accept(Delay.REQUEST, opcode);
    T reply = handler.serve();
    delays.accept(Delay.REPLY, opcode);
    return reply;
  }

  private Attributes fetch(String opcode) {
    Attributes now = file.attributes();
    delays.accept(Delay.SERVER, opcode);
    cache.versions().recordAttributes(now);
    return now;
  }

  private CachedHandle use(long handle) {
    CachedHandle cached = handles.get(handle).cached;
    cache.versions().recordUse(cached);
    return cached;
  }

  private void onChanged() {
    cache.changedLocally(ID, file.version() - 1, file.version());
  }

  @Override
  public long getattr(InodeId inode) throws IOException {
    return send("GETATTR", () -> cache.getattr(ID, false, () -> fetch("GETATTR")).length());
  }

  @Override
  public long getattrForRead(InodeId inode, long handle) throws IOException {
    return getattr(inode);
  }

  /** Serves READDIRPLUS. Returns the length, or -1 if the entry is left to a lookup. */
  long list() throws IOException {
    return send(
        "READDIRPLUS",
        () -> {
          Attributes now = fetch("READDIRPLUS");
          return cache.exposesPadding(now) ? -1 : now.length();
        });
  }

  @Override
  public long truncate(InodeId inode, long length) throws IOException {
    return send(
        "SETATTR",
        () -> {
          file.truncate((int) (length / CELL));
          onChanged();
          cache.onTruncated(ID);
          Attributes after = fetch("SETATTR");
          cache.beforeTruncateReply(after);
          return after.length();
        });
  }

  @Override
  public long resetLength(InodeId inode) throws IOException {
    return send(
        "the reset",
        () -> {
          Attributes actual = fetch("the reset");
          cache.beforeResetReply(actual);
          return actual.length();
        });
  }

  @Override
  public Opened open(InodeId inode, Flags flags, int thread) throws IOException {
    return send(
        "OPEN",
        () -> {
          Attributes now = file.attributes();
          delays.accept(Delay.SERVER, "OPEN");
          FileHandleRecord saved = flags == Flags.O_RDONLY ? READER : WRITER;
          CachedHandle cached = cache.open(ID, now, saved);
          long handle = ++lastId;
          handles.put(handle, new Handle(cached, saved));
          CacheValidity found = cache.opens().record(now);
          boolean appends = flags == Flags.O_WRONLY_APPEND;
          return new Opened(handle, cache.opens().finish(cached, data, found, null, appends));
        });
  }

  @Override
  public byte[] read(InodeId inode, long handle, long offset, int count, boolean fillsPages)
      throws IOException {
    long id = ++lastId;
    return send(
        "READ",
        () -> {
          CachedHandle cached = use(handle);
          if (!fillsPages) {
            return file.read(offset, count);
          }
          cache.io().beforeRead(cached, data, id, offset, count, file::attributes);
          byte[] bytes = file.read(offset, count);
          if (bytes.length < count) {
            cache.io().onShortRead(cached, offset + bytes.length);
          }
          cache.io().beforeReadReply(ByteBuffer.allocate(count).position(bytes.length));
          return bytes;
        });
  }

  @Override
  public void write(InodeId inode, Descriptor writer, long offset, byte[] bytes)
      throws IOException {
    long id = ++lastId;
    boolean appends = writer.flags == Flags.O_WRONLY_APPEND;
    writtenEnds.add(offset + bytes.length);
    KernelWrite.Store store =
        () -> {
          int cell = appends ? file.cells() : (int) (offset / CELL);
          file.write(cell, bytes.length / CELL, CellFile.LOCAL);
          onChanged();
          return new KernelWrite.Written((long) cell * CELL, bytes.length);
        };
    send(
        "WRITE",
        () -> {
          KernelWrite write =
              new KernelWrite(use(writer.handle), id, offset, bytes.length, appends, store);
          return writer.isDirect
              ? cache.io().writeDirect(write, appends ? (long) file.cells() * CELL : offset)
              : cache.io().writeBuffered(write, ByteBuffer.wrap(bytes), false);
        });
  }

  @Override
  public void release(long handle) {
    cache.release(handles.remove(handle).cached);
  }

  @Override
  public void flush(InodeId inode, long handle) {}

  @Override
  public void fsync(long handle) {}

  @Override
  public long answered(String opcode) {
    throw new UnsupportedOperationException("nothing is counted here");
  }

  @Override
  public void expectRetry(int thread) {
    throw new UnsupportedOperationException("no open fails here");
  }

  @Override
  public void writeBack(InodeId inode, long handle, long offset, byte[] bytes) {
    throw new UnsupportedOperationException("nothing is mapped here");
  }
}
