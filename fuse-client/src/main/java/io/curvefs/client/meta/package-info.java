/**
 * The metadata client of one mounted file system: metaserver requests, the session and the metadata
 * caches. Independent of file handles and file data.
 */
@NullMarked
package io.curvefs.client.meta;

import org.jspecify.annotations.NullMarked;
