package io.curvefs.client.fuse.jnr;

import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import jnr.ffi.Pointer;
import jnr.ffi.Runtime;
import jnr.ffi.annotations.Delegate;
import org.jspecify.annotations.Nullable;

/**
 * The callback table ({@code struct fuse_lowlevel_ops} of libfuse 2.9): the slot of each operation,
 * and the native stubs that call into Java. All arguments are passed as 64-bit integers, which
 * keeps an upcall at a quarter of a microsecond. For an argument that is narrower in C, only the
 * low bits are valid.
 */
final class FuseCallbackTable {
  /** A FUSE operation and its index in the callback table. */
  enum FuseOperation {
    LOOKUP(2),
    GETATTR(4),
    SETATTR(5),
    READLINK(6),
    MKNOD(7),
    MKDIR(8),
    UNLINK(9),
    RMDIR(10),
    SYMLINK(11),
    RENAME(12),
    LINK(13),
    OPEN(14),
    READ(15),
    WRITE(16),
    FLUSH(17),
    RELEASE(18),
    FSYNC(19),
    OPENDIR(20),
    READDIR(21),
    RELEASEDIR(22),
    FSYNCDIR(23),
    STATFS(24),
    SETXATTR(25),
    GETXATTR(26),
    LISTXATTR(27),
    REMOVEXATTR(28),
    COPY_FILE_RANGE(29), // uses the slot of access; see FuseOpcodeTranslator
    CREATE(30),
    GETLK(31),
    SETLK(32),
    LSEEK(33), // uses the slot of bmap
    FLOCK(39),
    FALLOCATE(40);

    private final int index;

    FuseOperation(int index) {
      this.index = index;
    }
  }

  private static final int COUNT = 41;
  static final int BYTES = COUNT * 8;

  /**
   * The function that libfuse calls. Arguments beyond a callback's own contain arbitrary register
   * values.
   */
  public interface NativeCallback {
    @Delegate
    void call(long request, long b, long c, long d, long e, long f);
  }

  /** Handlers by number of arguments. Each replies to its request or throws. */
  interface TwoArgHandler {
    void call(long request, long b) throws IOException;
  }

  interface ThreeArgHandler {
    void call(long request, long b, long c) throws IOException;
  }

  interface FourArgHandler {
    void call(long request, long b, long c, long d) throws IOException;
  }

  interface FiveArgHandler {
    void call(long request, long b, long c, long d, long e) throws IOException;
  }

  interface SixArgHandler {
    void call(long request, long b, long c, long d, long e, long f) throws IOException;
  }

  private final long address = NativeMemory.allocate(BYTES);
  private final FuseRequestRunner requests;
  private final @Nullable AccessLoggingFuseCallbacks trace;
  private final Map<FuseOperation, NativeCallback> callbacks = new EnumMap<>(FuseOperation.class);

  /**
   * Keeps the native stubs alive: they exist only while these objects and their callbacks are
   * reachable.
   */
  private final List<Pointer> functions = new ArrayList<>();

  /**
   * Creates an empty table.
   *
   * @param trace records each call; null disables tracing
   */
  FuseCallbackTable(FuseRequestRunner requests, @Nullable AccessLoggingFuseCallbacks trace) {
    this.requests = requests;
    this.trace = trace;
  }

  long address() {
    return address;
  }

  NativeCallback get(FuseOperation slot) {
    return Objects.requireNonNull(callbacks.get(slot));
  }

  void set(FuseOperation slot, TwoArgHandler operation) {
    set(slot, (a, b, c, d, e, f) -> operation.call(a, b));
  }

  void set(FuseOperation slot, ThreeArgHandler operation) {
    set(slot, (a, b, c, d, e, f) -> operation.call(a, b, c));
  }

  void set(FuseOperation slot, FourArgHandler operation) {
    set(slot, (a, b, c, d, e, f) -> operation.call(a, b, c, d));
  }

  void set(FuseOperation slot, FiveArgHandler operation) {
    set(slot, (a, b, c, d, e, f) -> operation.call(a, b, c, d, e));
  }

  void set(FuseOperation slot, SixArgHandler operation) {
    NativeCallback plain =
        (a, b, c, d, e, f) -> requests.run(slot, a, b, () -> operation.call(a, b, c, d, e, f));
    NativeCallback callback = trace == null ? plain : trace.traced(slot, plain);
    Pointer function =
        Runtime.getSystemRuntime()
            .getClosureManager()
            .getClosurePointer(NativeCallback.class, callback);
    callbacks.put(slot, callback);
    functions.add(function);
    NativeMemory.putLong(address + slot.index * 8L, function.address());
  }
}
