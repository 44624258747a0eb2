/**
 * Stores directory entries, attributes and the first chunks of files, and decides whether they may
 * be served. Sends no requests.
 */
@NullMarked
package io.curvefs.client.meta.cache;

import org.jspecify.annotations.NullMarked;
