/** The {@code backup} command, which saves the metadata of a whole cluster. */
@NullMarked
package io.curvefs.cli.backup;

import org.jspecify.annotations.NullMarked;
