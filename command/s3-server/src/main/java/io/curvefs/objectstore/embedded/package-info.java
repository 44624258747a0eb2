/**
 * An in-process S3 service over a local directory, for the quickstart, tests and benchmarks.
 *
 * <p>Must not depend on the S3 client, the key layout, or any other part of CurveFS.
 */
@NullMarked
package io.curvefs.objectstore.embedded;

import org.jspecify.annotations.NullMarked;
