/** Runs a small cluster and a mount as local processes. */
@NullMarked
package io.curvefs.tools.quickstart;

import org.jspecify.annotations.NullMarked;
