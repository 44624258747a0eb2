/** Collects the state of a whole cluster, and finds its problems. It changes nothing. */
@NullMarked
package io.curvefs.admin.status;

import org.jspecify.annotations.NullMarked;
