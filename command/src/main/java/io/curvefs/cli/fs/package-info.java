/** The {@code fs} commands, which create, list, configure and delete file systems. */
@NullMarked
package io.curvefs.cli.fs;

import org.jspecify.annotations.NullMarked;
