/**
 * Identifies the states that this server has acknowledged, and compares them with what mounts,
 * peers and buckets remember. It must not know what the rows mean, or how replicas are repaired.
 */
@NullMarked
package io.curvefs.metaserver.history;

import org.jspecify.annotations.NullMarked;
