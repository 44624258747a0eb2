/**
 * The file I/O interface that the VFS uses, and the buffers that its implementations in {@code
 * object}, {@code volume} and {@code writeback} share.
 */
@NullMarked
package io.curvefs.client.file;

import org.jspecify.annotations.NullMarked;
