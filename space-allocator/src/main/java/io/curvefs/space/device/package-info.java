/**
 * The interface to a volume: reading, writing, flushing and discarding blocks.
 *
 * <p>Must not depend on its drivers or on the contents of blocks.
 */
@NullMarked
package io.curvefs.space.device;

import org.jspecify.annotations.NullMarked;
