/** The {@code info} and {@code summary} commands. */
@NullMarked
package io.curvefs.cli.inspect;

import org.jspecify.annotations.NullMarked;
