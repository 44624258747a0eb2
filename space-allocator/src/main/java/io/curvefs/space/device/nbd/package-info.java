/**
 * Access to NBD exports through libnbd.
 *
 * <p>Must not depend on how lost connections are replaced.
 */
@NullMarked
package io.curvefs.space.device.nbd;

import org.jspecify.annotations.NullMarked;
