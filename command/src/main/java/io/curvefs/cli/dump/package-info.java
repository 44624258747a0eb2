/**
 * The {@code dump} command and its text format, and {@code load}, {@code recover} and {@code
 * restore}, which check saved metadata and bring it back.
 */
@NullMarked
package io.curvefs.cli.dump;

import org.jspecify.annotations.NullMarked;
