/**
 * What the metadata says of files and trees, asked of the raft groups without a session or a cache.
 * Knows neither FUSE nor commands nor the bucket.
 */
@NullMarked
package io.curvefs.client.inspect;

import org.jspecify.annotations.NullMarked;
