/**
 * Shared code for remote devices: connections that multiplex many commands and are reopened when
 * lost.
 *
 * <p>Must not depend on specific protocols.
 */
@NullMarked
package io.curvefs.space.device.remote;

import org.jspecify.annotations.NullMarked;
