/**
 * Compares the bucket with the metadata to find missing objects, unreferenced objects, and chunks
 * that can be compacted. Depends on neither FUSE nor the commands.
 */
@NullMarked
package io.curvefs.client.objects;

import org.jspecify.annotations.NullMarked;
