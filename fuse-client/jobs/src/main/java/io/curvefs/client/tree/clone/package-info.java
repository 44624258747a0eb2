/**
 * Clones a tree by sharing its objects. Snapshots and restores reuse the walk through {@link
 * CloneMode}; this package does not know them.
 */
@NullMarked
package io.curvefs.client.tree.clone;

import org.jspecify.annotations.NullMarked;
