package io.curvefs.runtime.libc;

import jnr.ffi.LibraryLoader;
import jnr.ffi.annotations.In;
import jnr.ffi.annotations.Out;

/**
 * The part of {@link LibC} with which a command talks to a mount. It can be loaded alone, because
 * jnr-ffi generates the code for all functions of an interface at once.
 */
public interface XattrLibC {
  /** Loaded once. */
  XattrLibC INSTANCE = LibraryLoader.create(XattrLibC.class).failImmediately().load("c");

  /** A path given as bytes must end with a NUL, here and in the other functions. */
  int open(@In byte[] path, int flags, int mode);

  int close(int descriptor);

  long getxattr(@In byte[] path, @In byte[] name, @Out byte[] value, long size);

  int setxattr(@In byte[] path, String name, @In byte[] value, long size, int flags);
}
