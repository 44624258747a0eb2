/**
 * Bitmaps with one bit per block, and their stored form. Pure. Independent of volumes, block groups
 * and storage.
 */
@NullMarked
package io.curvefs.space.bitmap;

import org.jspecify.annotations.NullMarked;
