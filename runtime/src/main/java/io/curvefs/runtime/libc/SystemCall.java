package io.curvefs.runtime.libc;

import com.kenai.jffi.CallContext;
import com.kenai.jffi.Invoker;
import com.kenai.jffi.Library;
import com.kenai.jffi.Type;

/**
 * Invokes system calls that have no libc wrapper; see syscall(2). Uses jffi directly, because
 * jnr-ffi passes a wrong value as the sixth argument.
 */
public final class SystemCall {
  private static final long FUNCTION =
      Library.getCachedInstance("libc.so.6", Library.LAZY).getSymbolAddress("syscall");

  private static final CallContext LONGS =
      new CallContext(
          Type.SINT64,
          Type.SINT64,
          Type.SINT64,
          Type.SINT64,
          Type.SINT64,
          Type.SINT64,
          Type.SINT64);

  private SystemCall() {}

  /**
   * Invokes a system call. Surplus arguments are ignored. After a failure, {@link Errno#last} has
   * the cause.
   */
  public static long invoke(
      long number, long first, long second, long third, long fourth, long fifth) {
    return Invoker.getInstance()
        .invokeN6(LONGS, FUNCTION, number, first, second, third, fourth, fifth);
  }
}
