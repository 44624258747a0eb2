/** The messages about warmups between commands and a mount. */
@NullMarked
package io.curvefs.client.control.warmup;

import org.jspecify.annotations.NullMarked;
