/** Tables and progress bars for terminals, independent of the data that they show. */
@NullMarked
package io.curvefs.cli.terminal;

import org.jspecify.annotations.NullMarked;
