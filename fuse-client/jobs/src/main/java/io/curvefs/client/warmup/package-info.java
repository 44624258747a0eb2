/**
 * Warmup jobs: prefetch the requested files into the disk and memcached tiers, and report the
 * outcome for each. Walks the tree through {@link io.curvefs.client.warmup.WarmupNamespace} and
 * transfers blocks through {@link io.curvefs.cache.WarmupCacheAccess}. Independent of FUSE and the
 * command line.
 */
@NullMarked
package io.curvefs.client.warmup;

import org.jspecify.annotations.NullMarked;
