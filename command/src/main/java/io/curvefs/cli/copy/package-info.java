/**
 * The {@code copy} command. It reads a directory or a tar archive with the user's permissions and
 * streams it to a job in the mount; it never writes below the destination itself.
 */
@NullMarked
package io.curvefs.cli.copy;

import org.jspecify.annotations.NullMarked;
