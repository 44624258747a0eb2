/** The {@code mount} and {@code umount} commands. */
@NullMarked
package io.curvefs.cli.mount;

import org.jspecify.annotations.NullMarked;
