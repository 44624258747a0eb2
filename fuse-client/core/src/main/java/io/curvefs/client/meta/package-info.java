/**
 * The metadata client of one mounted file system, which is independent of file handles and file
 * data. This package has the options and values that its subpackages share, and depends on none of
 * them.
 */
@NullMarked
package io.curvefs.client.meta;

import org.jspecify.annotations.NullMarked;
