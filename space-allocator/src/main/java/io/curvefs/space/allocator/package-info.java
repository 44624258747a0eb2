/**
 * The block allocator and its bitmaps: a deterministic choice of free blocks that depends on no
 * file, session or device.
 */
@NullMarked
package io.curvefs.space.allocator;

import org.jspecify.annotations.NullMarked;
