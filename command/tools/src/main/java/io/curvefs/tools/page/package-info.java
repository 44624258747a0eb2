/** The parts that self-contained HTML reports share. It does not know what they report. */
@NullMarked
package io.curvefs.tools.page;

import org.jspecify.annotations.NullMarked;
