/**
 * A file system's metadata as text (docs/operating/dump.md): writes and reads dumps, compares them
 * with a bucket, and recreates their trees. Does not depend on the metaservers' storage format,
 * FUSE or the commands.
 */
@NullMarked
package io.curvefs.client.dump;

import org.jspecify.annotations.NullMarked;
