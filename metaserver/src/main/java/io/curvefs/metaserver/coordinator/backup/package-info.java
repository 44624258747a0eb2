/**
 * Preserves past states of file systems: holds, consistent views, and the automatic backups and
 * heartbeats in their buckets. Does not depend on the packages that manage servers, file systems or
 * sessions.
 */
@NullMarked
package io.curvefs.metaserver.coordinator.backup;

import org.jspecify.annotations.NullMarked;
