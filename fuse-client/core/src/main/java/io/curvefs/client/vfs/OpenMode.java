package io.curvefs.client.vfs;

/** The access mode of an open. */
public enum OpenMode {
  READ,
  WRITE,
  /** The kernel writes at the end of the file according to its cached length. */
  APPEND,

  /** Like {@link #APPEND}, in the kernel's only retry of an open, which must not fail again. */
  RETRIED_APPEND
}
