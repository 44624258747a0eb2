/**
 * The process's single memory budget: direct memory in pages of 64 KiB, and reference-counted
 * content stored in them. Independent of blocks, caches and files.
 */
@NullMarked
package io.curvefs.cache.page;

import org.jspecify.annotations.NullMarked;
