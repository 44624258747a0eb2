/**
 * Parses and formats sizes, durations and file names of arbitrary bytes.
 *
 * <p>Must not depend on any other CurveFS package.
 */
@NullMarked
package io.curvefs.client.text;

import org.jspecify.annotations.NullMarked;
