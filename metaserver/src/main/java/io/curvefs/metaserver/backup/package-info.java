/**
 * Metaserver backups: a consistent online snapshot of all Raft groups, the backup file format, and
 * data directories restored from it. Independent of clients and of the coordinator's state.
 */
@NullMarked
package io.curvefs.metaserver.backup;

import org.jspecify.annotations.NullMarked;
