/**
 * Converts between paths and directory inodes without a mount. Depends on neither FUSE nor the
 * commands.
 */
@NullMarked
package io.curvefs.client.paths;

import org.jspecify.annotations.NullMarked;
