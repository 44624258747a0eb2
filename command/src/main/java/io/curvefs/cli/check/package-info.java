/** The {@code fsck}, {@code gc} and {@code compact} commands. */
@NullMarked
package io.curvefs.cli.check;

import org.jspecify.annotations.NullMarked;
