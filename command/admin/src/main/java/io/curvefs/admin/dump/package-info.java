/** The dump format, and the steps that check saved metadata and bring it back. */
@NullMarked
package io.curvefs.admin.dump;

import org.jspecify.annotations.NullMarked;
