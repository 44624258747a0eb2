/**
 * The bucket compared with the metadata: objects that are missing, objects that nothing refers to,
 * and chunks that fewer objects would hold. Knows neither FUSE nor commands.
 */
@NullMarked
package io.curvefs.client.objects;

import org.jspecify.annotations.NullMarked;
