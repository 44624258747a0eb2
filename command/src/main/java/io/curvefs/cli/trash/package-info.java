/** The {@code trash} commands, which list, restore and purge deleted files. */
@NullMarked
package io.curvefs.cli.trash;

import org.jspecify.annotations.NullMarked;
