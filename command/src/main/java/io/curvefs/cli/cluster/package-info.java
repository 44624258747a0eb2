/** The commands that show and manage metaservers, load balancing, client sessions and tokens. */
@NullMarked
package io.curvefs.cli.cluster;

import org.jspecify.annotations.NullMarked;
