/**
 * POSIX semantics of operations on inodes. Independent of paths and FUSE; called by a front end.
 */
@NullMarked
package io.curvefs.client.vfs;

import org.jspecify.annotations.NullMarked;
