/** Formats block volumes, and reports their usage. */
@NullMarked
package io.curvefs.admin.volume;

import org.jspecify.annotations.NullMarked;
