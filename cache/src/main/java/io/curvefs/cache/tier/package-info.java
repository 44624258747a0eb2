/**
 * Composes the tiers: memory, then disk, then memcached, then the source, with concurrent loads of
 * a block coalesced. Independent of file formats and of the tiers' eviction policies.
 */
@NullMarked
package io.curvefs.cache.tier;

import org.jspecify.annotations.NullMarked;
