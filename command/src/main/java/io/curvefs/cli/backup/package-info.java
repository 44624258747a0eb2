/**
 * The {@code backup} and {@code restore} commands, which save and restore the metadata of a whole
 * cluster.
 */
@NullMarked
package io.curvefs.cli.backup;

import org.jspecify.annotations.NullMarked;
