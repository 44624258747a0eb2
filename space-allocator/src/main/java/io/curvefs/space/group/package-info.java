/**
 * Chooses the free blocks for each request. Pure: the same calls in the same order give the same
 * ranges. Independent of files, sessions, rows and devices. Persists nothing: an allocation takes
 * effect when the caller logs it.
 */
@NullMarked
package io.curvefs.space.group;

import org.jspecify.annotations.NullMarked;
