/**
 * Flush semantics: coalescing concurrent flushes, and tracking the writes that a failure may have
 * lost.
 *
 * <p>Must not depend on how a device flushes.
 */
@NullMarked
package io.curvefs.space.device.flush;

import org.jspecify.annotations.NullMarked;
