/**
 * Converts between paths and directory inodes without a mount. Depends on neither FUSE nor the
 * commands.
 */
@NullMarked
package io.curvefs.cli.paths;

import org.jspecify.annotations.NullMarked;
