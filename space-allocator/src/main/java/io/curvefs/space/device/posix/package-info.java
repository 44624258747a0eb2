/**
 * Polling and socket options for the device drivers.
 *
 * <p>Must not know: devices.
 */
@NullMarked
package io.curvefs.space.device.posix;

import org.jspecify.annotations.NullMarked;
