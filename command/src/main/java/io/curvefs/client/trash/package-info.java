/**
 * Presents the trash as the trees that were deleted: finds entries by path, sums them up, restores
 * them and purges them. Depends on neither FUSE nor the commands.
 */
@NullMarked
package io.curvefs.client.trash;

import org.jspecify.annotations.NullMarked;
