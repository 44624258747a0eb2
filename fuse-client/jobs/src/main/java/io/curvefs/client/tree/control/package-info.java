/**
 * Starts, polls and cancels the tree jobs of a mount, for commands that send extended attributes.
 * It knows every job, and no job knows it.
 */
@NullMarked
package io.curvefs.client.tree.control;

import org.jspecify.annotations.NullMarked;
