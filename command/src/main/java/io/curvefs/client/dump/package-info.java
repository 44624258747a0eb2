/**
 * A file system's metadata as text (docs/operating/dump.md): writing and reading it, comparing it
 * with a bucket, making its tree again. Knows neither metaservers' rows nor FUSE nor commands.
 */
@NullMarked
package io.curvefs.client.dump;

import org.jspecify.annotations.NullMarked;
