/**
 * The {@code clone} command, which copies a tree without its data through system calls on a mount.
 */
@NullMarked
package io.curvefs.cli.clone;

import org.jspecify.annotations.NullMarked;
