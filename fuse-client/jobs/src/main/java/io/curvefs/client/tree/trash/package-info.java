/**
 * Lists and restores deleted files with the permissions of the caller. The trash itself is read by
 * {@code io.curvefs.client.trash}. Knows no other job.
 */
@NullMarked
package io.curvefs.client.tree.trash;

import org.jspecify.annotations.NullMarked;
