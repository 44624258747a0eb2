/** Generates the man pages and the command reference from the definitions of the commands. */
@NullMarked
package io.curvefs.cli.manual;

import org.jspecify.annotations.NullMarked;
