/** Collects and reports a cluster's state. */
@NullMarked
package io.curvefs.admin.cluster;

import org.jspecify.annotations.NullMarked;
