/** Shows a cluster's status as text and as a web page. It sends no request to the cluster. */
@NullMarked
package io.curvefs.tools.status;

import org.jspecify.annotations.NullMarked;
