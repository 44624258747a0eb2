/**
 * Tree jobs: commands that work on whole directory trees run inside the mount, in batches, with the
 * permissions of their caller. Independent of FUSE and the command line.
 */
@NullMarked
package io.curvefs.client.tree;

import org.jspecify.annotations.NullMarked;
