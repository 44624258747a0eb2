/**
 * Compares a snapshot with another tree. Changes nothing, and does not know what a rollback does
 * with the result.
 */
@NullMarked
package io.curvefs.client.tree.diff;

import org.jspecify.annotations.NullMarked;
