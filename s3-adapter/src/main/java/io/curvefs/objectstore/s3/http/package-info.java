/** HTTP and TLS connections to an S3 endpoint, signatures and error responses. */
@NullMarked
package io.curvefs.objectstore.s3.http;

import org.jspecify.annotations.NullMarked;
