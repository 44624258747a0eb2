/**
 * The sessions of mounts: opening, heartbeats, expiry, and the reports built from their heartbeats.
 * Knows nothing of membership or backups.
 */
@NullMarked
package io.curvefs.metaserver.coordinator.session;

import org.jspecify.annotations.NullMarked;
