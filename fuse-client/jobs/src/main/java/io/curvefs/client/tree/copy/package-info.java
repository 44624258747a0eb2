/**
 * Creates the files that {@code curvefs copy} streams to the mount. Does not know where they come
 * from, or any other job.
 */
@NullMarked
package io.curvefs.client.tree.copy;

import org.jspecify.annotations.NullMarked;
