/**
 * Restores a snapshot, to a new directory or in place, by combining the clone, diff, snapshot and
 * remove jobs. None of these knows it.
 */
@NullMarked
package io.curvefs.client.tree.restore;

import org.jspecify.annotations.NullMarked;
