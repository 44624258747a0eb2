/** The {@code volume} commands, which add, expand, inspect and defragment block volumes. */
@NullMarked
package io.curvefs.cli.volume;

import org.jspecify.annotations.NullMarked;
