/**
 * Threads and bounded queues for writing content to slower tiers. Independent of blocks, tier
 * implementations and files.
 */
@NullMarked
package io.curvefs.cache.queue;

import org.jspecify.annotations.NullMarked;
