/**
 * Inspects the metadata of files and trees by querying the Raft groups, without a session or a
 * cache. Does not depend on FUSE, the commands or the bucket.
 */
@NullMarked
package io.curvefs.client.inspect;

import org.jspecify.annotations.NullMarked;
