package io.curvefs.libc;

import com.kenai.jffi.CallContext;
import com.kenai.jffi.Invoker;
import com.kenai.jffi.Library;
import com.kenai.jffi.Type;

/**
 * System calls for which libc has no function; see syscall(2). They go through jffi: jnr-ffi above
 * it passes something else for a sixth argument.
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

  /** Does one. What it does not take is ignored; {@link Errno#last} says why it failed. */
  public static long of(long number, long first, long second, long third, long fourth, long fifth) {
    return Invoker.getInstance()
        .invokeN6(LONGS, FUNCTION, number, first, second, third, fourth, fifth);
  }
}
