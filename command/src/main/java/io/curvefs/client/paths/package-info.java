/**
 * From paths in a file system to its directories and back, without a mount. Knows neither FUSE nor
 * commands.
 */
@NullMarked
package io.curvefs.client.paths;

import org.jspecify.annotations.NullMarked;
