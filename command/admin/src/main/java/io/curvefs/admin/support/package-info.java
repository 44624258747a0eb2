/** The connection to the cluster, and the formats of reports. */
@NullMarked
package io.curvefs.admin.support;

import org.jspecify.annotations.NullMarked;
