/**
 * Creates, finds and deletes snapshots, and defines where they are stored. Does not know how they
 * are compared or restored.
 */
@NullMarked
package io.curvefs.client.tree.snapshot;

import org.jspecify.annotations.NullMarked;
