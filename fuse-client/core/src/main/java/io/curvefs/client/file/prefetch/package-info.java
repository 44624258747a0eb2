/**
 * Prefetches small files when their siblings in a directory are read. Works only with directory
 * entries, not with blocks or handles.
 */
@NullMarked
package io.curvefs.client.file.prefetch;

import org.jspecify.annotations.NullMarked;
