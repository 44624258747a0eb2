/**
 * Finds damaged and diverging replicas, and keeps them from running. It must not know how replicas
 * are started or who their members are: the package {@code membership} repairs them.
 */
@NullMarked
package io.curvefs.metaserver.integrity;

import org.jspecify.annotations.NullMarked;
