/** Rewrites the chunks of a tree as new objects. Knows neither the VFS nor the caches. */
@NullMarked
package io.curvefs.client.tree.compact;

import org.jspecify.annotations.NullMarked;
