/**
 * Acquires and releases the file locks that the metaservers manage. Does not know file handles or
 * how attributes are cached.
 */
@NullMarked
package io.curvefs.client.meta.locks;

import org.jspecify.annotations.NullMarked;
