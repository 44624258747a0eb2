/**
 * The {@code fsck}, {@code gc} and {@code compact} commands, which compare stored data with the
 * metadata and clean it up.
 */
@NullMarked
package io.curvefs.cli.check;

import org.jspecify.annotations.NullMarked;
