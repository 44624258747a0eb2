/**
 * The {@link io.curvefs.objectstore.ObjectStore} implementation for S3, including retries and error
 * classification. Uses its own HTTP client, and the AWS SDK for Java 2 for credentials, AWS
 * endpoints and deletes.
 *
 * <p>Must not depend on the meaning of keys, on its callers, or on the embedded server.
 */
@NullMarked
package io.curvefs.objectstore.s3;

import org.jspecify.annotations.NullMarked;
