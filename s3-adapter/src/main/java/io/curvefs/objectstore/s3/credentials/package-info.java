/** Finds and refreshes AWS credentials and profiles. */
@NullMarked
package io.curvefs.objectstore.s3.credentials;

import org.jspecify.annotations.NullMarked;
