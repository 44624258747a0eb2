/** The {@code curvefs snapshot} commands. They work through a mount and need no token. */
@NullMarked
package io.curvefs.cli.snapshot;

import org.jspecify.annotations.NullMarked;
