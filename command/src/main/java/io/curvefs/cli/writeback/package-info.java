/** {@code curvefs writeback}. Its commands run as jobs in a mount, and need no token. */
@NullMarked
package io.curvefs.cli.writeback;

import org.jspecify.annotations.NullMarked;
