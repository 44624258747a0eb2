/**
 * Plain files and block devices of this host.
 *
 * <p>Must not depend on remote servers.
 */
@NullMarked
package io.curvefs.space.device.local;

import org.jspecify.annotations.NullMarked;
