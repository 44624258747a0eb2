/**
 * Rebuilds a cluster that has lost its majority from the data directories of stopped metaservers.
 * Works on local files only, and knows no running server.
 */
@NullMarked
package io.curvefs.metaserver.rebuild;

import org.jspecify.annotations.NullMarked;
