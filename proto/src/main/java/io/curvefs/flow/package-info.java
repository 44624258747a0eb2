/** Flow control for transfers. Pure: it knows no clock, no thread and no kind of storage. */
@NullMarked
package io.curvefs.flow;

import org.jspecify.annotations.NullMarked;
