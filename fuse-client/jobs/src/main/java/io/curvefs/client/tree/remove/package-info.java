/**
 * Removes a tree in batches. It knows no other job, and leaves the deletion of snapshots to its
 * caller.
 */
@NullMarked
package io.curvefs.client.tree.remove;

import org.jspecify.annotations.NullMarked;
