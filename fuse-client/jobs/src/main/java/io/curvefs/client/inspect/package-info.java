/**
 * Read-only queries of a file system's metadata, which run in a command that has a token or in a
 * tree job of a mount. Knows nothing of output formats or FUSE.
 */
@NullMarked
package io.curvefs.client.inspect;

import org.jspecify.annotations.NullMarked;
