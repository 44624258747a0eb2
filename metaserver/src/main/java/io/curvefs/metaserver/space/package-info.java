/**
 * The leader's allocator for the free blocks in the block groups that a Raft group holds. Depends
 * only on the stored rows, not on Raft, requests or the coordinator.
 */
@NullMarked
package io.curvefs.metaserver.space;

import org.jspecify.annotations.NullMarked;
