/**
 * The {@code dump}, {@code load} and {@code recover} commands, and the text format in which they
 * store the metadata of one file system.
 */
@NullMarked
package io.curvefs.cli.dump;

import org.jspecify.annotations.NullMarked;
