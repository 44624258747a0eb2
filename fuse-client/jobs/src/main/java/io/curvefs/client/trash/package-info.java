/**
 * Finds and restores entries of the trash by path, for a command with a token and for a job in a
 * mount. Knows neither FUSE nor file data.
 */
@NullMarked
package io.curvefs.client.trash;

import org.jspecify.annotations.NullMarked;
