/**
 * Verifies that a device is still the one that was opened.
 *
 * <p>Must not depend on drivers or on how a device is identified.
 */
@NullMarked
package io.curvefs.space.device.identity;

import org.jspecify.annotations.NullMarked;
