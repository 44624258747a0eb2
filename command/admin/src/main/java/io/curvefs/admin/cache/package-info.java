/** Queries the memcached servers of shared caches. It reads and writes no blocks. */
@NullMarked
package io.curvefs.admin.cache;

import org.jspecify.annotations.NullMarked;
