/** {@code curvefs clone}: checks its arguments, and runs the clone as a job of the mount. */
@NullMarked
package io.curvefs.cli.clone;

import org.jspecify.annotations.NullMarked;
