package io.curvefs.space.device.nbd;

import com.kenai.jffi.CallContext;
import com.kenai.jffi.HeapInvocationBuffer;
import com.kenai.jffi.Invoker;
import com.kenai.jffi.Library;
import com.kenai.jffi.Struct;
import com.kenai.jffi.Type;
import java.io.IOException;
import jnr.ffi.LibraryLoader;
import org.jspecify.annotations.Nullable;

/**
 * Loads libnbd when the first export is opened. The functions that send commands take a struct of
 * three pointers by value (the completion callback, unused here). jnr-ffi cannot pass that, so they
 * are called through the underlying jffi.
 */
final class NbdLibrary {
  private static final String FILE = "libnbd.so.0";

  /** An absent callback: three null pointers. */
  private static final byte[] NO_CALLBACK = new byte[3 * Long.BYTES];

  private static final Struct CALLBACK = Struct.newStruct(Type.POINTER, Type.POINTER, Type.POINTER);
  private static final CallContext TRANSFER =
      new CallContext(
          Type.SINT64, Type.POINTER, Type.POINTER, Type.UINT64, Type.UINT64, CALLBACK, Type.UINT32);
  private static final CallContext TRIM =
      new CallContext(Type.SINT64, Type.POINTER, Type.UINT64, Type.UINT64, CALLBACK, Type.UINT32);
  private static final CallContext FLUSH =
      new CallContext(Type.SINT64, Type.POINTER, CALLBACK, Type.UINT32);

  private static @Nullable NbdLibrary loaded;

  private final LibNbd functions;
  private final long pread;
  private final long pwrite;
  private final long trim;
  private final long flush;
  private final boolean initializes;

  private NbdLibrary(LibNbd functions, Library library) {
    this.functions = functions;
    this.pread = library.getSymbolAddress("nbd_aio_pread");
    this.pwrite = library.getSymbolAddress("nbd_aio_pwrite");
    this.trim = library.getSymbolAddress("nbd_aio_trim");
    this.flush = library.getSymbolAddress("nbd_aio_flush");
    this.initializes = library.getSymbolAddress("nbd_set_pread_initialize") != 0;
  }

  static synchronized NbdLibrary load(String device) throws IOException {
    if (loaded == null) {
      loaded = load(device, FILE);
    }
    return loaded;
  }

  /**
   * Loads a specific copy of the library.
   *
   * @param file its path, or its name on the system's library path
   */
  static NbdLibrary load(String device, String file) throws IOException {
    Library library = Library.openLibrary(file, Library.LAZY | Library.LOCAL);
    if (library == null) {
      throw new IOException(
          device
              + " needs libnbd, which cannot be loaded ("
              + Library.getLastError()
              + "). Install it: apt-get install libnbd0 (RHEL and Rocky: dnf install libnbd)");
    }
    return new NbdLibrary(LibraryLoader.create(LibNbd.class).failImmediately().load(file), library);
  }

  /**
   * Disables the zeroing of read buffers, which is unnecessary because their contents are never
   * used after a failed read. Versions before 1.12 never zero them.
   */
  void disableReadZeroing(long handle) throws IOException {
    if (initializes && functions.nbd_set_pread_initialize(handle, false) < 0) {
      throw new IOException(error());
    }
  }

  /** Returns the functions that take no struct arguments. */
  LibNbd functions() {
    return functions;
  }

  /** Returns the error message of this thread's last failed call. */
  String error() {
    String error = functions.nbd_get_error();
    return error == null ? "libnbd reported no reason" : error;
  }

  long read(long handle, long address, long length, long offset) {
    return transfer(pread, handle, address, length, offset);
  }

  long write(long handle, long address, long length, long offset) {
    return transfer(pwrite, handle, address, length, offset);
  }

  private static long transfer(long function, long handle, long address, long length, long offset) {
    HeapInvocationBuffer arguments = new HeapInvocationBuffer(TRANSFER);
    arguments.putAddress(handle);
    arguments.putAddress(address);
    arguments.putLong(length);
    arguments.putLong(offset);
    arguments.putStruct(NO_CALLBACK, 0);
    arguments.putInt(0);
    return Invoker.getInstance().invokeLong(TRANSFER, function, arguments);
  }

  long trim(long handle, long length, long offset) {
    HeapInvocationBuffer arguments = new HeapInvocationBuffer(TRIM);
    arguments.putAddress(handle);
    arguments.putLong(length);
    arguments.putLong(offset);
    arguments.putStruct(NO_CALLBACK, 0);
    arguments.putInt(0);
    return Invoker.getInstance().invokeLong(TRIM, trim, arguments);
  }

  long flush(long handle) {
    HeapInvocationBuffer arguments = new HeapInvocationBuffer(FLUSH);
    arguments.putAddress(handle);
    arguments.putStruct(NO_CALLBACK, 0);
    arguments.putInt(0);
    return Invoker.getInstance().invokeLong(FLUSH, flush, arguments);
  }
}
