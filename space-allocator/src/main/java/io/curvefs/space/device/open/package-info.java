/** Opens devices by URI. The only package that depends on all drivers. */
@NullMarked
package io.curvefs.space.device.open;

import org.jspecify.annotations.NullMarked;
