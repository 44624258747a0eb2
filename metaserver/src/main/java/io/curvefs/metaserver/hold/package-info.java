/**
 * Holds, which keep the objects of backups and snapshots from being deleted: their rules, their
 * rows, and the client that a backup uses. Knows neither Raft nor the object store.
 */
@NullMarked
package io.curvefs.metaserver.hold;

import org.jspecify.annotations.NullMarked;
