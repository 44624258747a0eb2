/**
 * Lists, restores and empties the trash across all Raft groups. Does not know paths or the metadata
 * cache.
 */
@NullMarked
package io.curvefs.client.meta.trash;

import org.jspecify.annotations.NullMarked;
