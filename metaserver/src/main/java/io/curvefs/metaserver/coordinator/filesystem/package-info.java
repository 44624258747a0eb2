/**
 * Creates, configures and deletes file systems: their buckets, volumes, import sources, sites,
 * memcached clusters and small writes. Knows neither how backups are taken nor how sessions are
 * renewed.
 */
@NullMarked
package io.curvefs.metaserver.coordinator.filesystem;

import org.jspecify.annotations.NullMarked;
