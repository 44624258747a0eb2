/** Sorts more records than fit in memory. It does not know what the records mean. */
@NullMarked
package io.curvefs.admin.sort;

import org.jspecify.annotations.NullMarked;
