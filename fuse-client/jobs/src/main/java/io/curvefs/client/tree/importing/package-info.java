/**
 * Makes a directory follow the listing of a bucket, without copying data. It resolves directories
 * and checks permissions as a copy does, and knows no other job.
 */
@NullMarked
package io.curvefs.client.tree.importing;

import org.jspecify.annotations.NullMarked;
