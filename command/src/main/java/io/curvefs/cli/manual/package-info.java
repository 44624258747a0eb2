/** Generates the man pages from the definitions of the commands. */
@NullMarked
package io.curvefs.cli.manual;

import org.jspecify.annotations.NullMarked;
