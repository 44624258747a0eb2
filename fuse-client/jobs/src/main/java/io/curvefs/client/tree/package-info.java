/**
 * Tree jobs: commands that work on whole directory trees run inside the mount, in batches, with the
 * permissions of their caller. This package has what all jobs share: workers, progress and
 * cancellation. It knows no particular job; each command has a subpackage. All are independent of
 * FUSE and the command line.
 */
@NullMarked
package io.curvefs.client.tree;

import org.jspecify.annotations.NullMarked;
