/**
 * The memory tier: decides which blocks stay in memory and which are evicted when pages run out.
 * Independent of disks and the object store.
 */
@NullMarked
package io.curvefs.cache.memory;

import org.jspecify.annotations.NullMarked;
