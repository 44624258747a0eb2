/**
 * The disk tier: stores blocks as checksummed files in one or more directories, which survive
 * restarts and may be shared with other processes. Independent of the memory tier and the object
 * store. Its errors never reach a reader.
 */
@NullMarked
package io.curvefs.cache.disk;

import org.jspecify.annotations.NullMarked;
