/**
 * Sums the usage of the file system and of its quotas across all Raft groups, and sets quotas. Does
 * not enforce them, and does not know the metadata cache.
 */
@NullMarked
package io.curvefs.client.meta.usage;

import org.jspecify.annotations.NullMarked;
