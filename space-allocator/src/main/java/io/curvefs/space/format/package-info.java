/**
 * The header that identifies a device as a volume of a file system.
 *
 * <p>Must not depend on drivers, block groups or metaservers.
 */
@NullMarked
package io.curvefs.space.format;

import org.jspecify.annotations.NullMarked;
