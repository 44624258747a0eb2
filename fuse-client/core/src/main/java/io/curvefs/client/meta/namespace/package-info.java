/**
 * Reads and changes names, attributes and chunks for a mount, and keeps the metadata cache current.
 * No other package uses the cache. Does not know file handles or paths.
 */
@NullMarked
package io.curvefs.client.meta.namespace;

import org.jspecify.annotations.NullMarked;
