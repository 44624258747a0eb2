/** The {@code source} commands, and the options with which commands name an import source. */
@NullMarked
package io.curvefs.cli.source;

import org.jspecify.annotations.NullMarked;
