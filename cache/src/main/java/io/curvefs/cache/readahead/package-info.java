/**
 * Computes the byte ranges to prefetch from the reads of one open file. Pure logic, independent of
 * blocks, caches, clocks and threads.
 */
@NullMarked
package io.curvefs.cache.readahead;

import org.jspecify.annotations.NullMarked;
