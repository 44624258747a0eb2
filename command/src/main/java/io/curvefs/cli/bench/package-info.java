/**
 * The {@code bench} command, which measures a directory of any file system through ordinary file
 * I/O.
 */
@NullMarked
package io.curvefs.cli.bench;

import org.jspecify.annotations.NullMarked;
