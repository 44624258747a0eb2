/**
 * Metaserver backups: a consistent online snapshot of all Raft groups, the backup file format, and
 * data directories restored from it. Distinguishes rows only by table; independent of clients and
 * the network.
 */
@NullMarked
package io.curvefs.metaserver.backup;

import org.jspecify.annotations.NullMarked;
