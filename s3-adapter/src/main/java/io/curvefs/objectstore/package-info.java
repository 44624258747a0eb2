/**
 * The object store abstraction for the rest of CurveFS: the {@link
 * io.curvefs.objectstore.ObjectStore} interface, its errors and counters, bucket locations, and the
 * key layout.
 *
 * <p>Must not depend on any S3 SDK, HTTP, slices and their ages, caches, or its callers.
 */
@NullMarked
package io.curvefs.objectstore;

import org.jspecify.annotations.NullMarked;
