/** The configuration, data directory and metrics of one metaserver process. */
@NullMarked
package io.curvefs.metaserver.node;

import org.jspecify.annotations.NullMarked;
