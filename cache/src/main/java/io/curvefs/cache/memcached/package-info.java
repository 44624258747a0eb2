/**
 * The memcached tier: stores blocks in parts on servers shared by many hosts. Independent of the
 * other tiers, the object store and the source of the server list. Its errors never reach a reader.
 * Only this package depends on xmemcached.
 */
@NullMarked
package io.curvefs.cache.memcached;

import org.jspecify.annotations.NullMarked;
