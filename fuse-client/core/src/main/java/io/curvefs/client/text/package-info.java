/**
 * Parses and formats sizes and file names of arbitrary bytes, and reads the text files of /proc.
 *
 * <p>Must not depend on any other CurveFS package.
 */
@NullMarked
package io.curvefs.client.text;

import org.jspecify.annotations.NullMarked;
