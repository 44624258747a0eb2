/**
 * The workload for file data, and the checkers for contents and for the deletion of objects. The
 * checkers use only rows, the bucket and their own model, never the product's deletion policy.
 */
@NullMarked
package io.curvefs.simulation.data;

import org.jspecify.annotations.NullMarked;
