/**
 * Sends requests to the metaservers within a session, and keeps what they hold for that session
 * (open files, lock claims, reserved blocks and leases) across new leaders, sessions and workers.
 * Does not know what is cached.
 */
@NullMarked
package io.curvefs.client.meta.session;

import org.jspecify.annotations.NullMarked;
