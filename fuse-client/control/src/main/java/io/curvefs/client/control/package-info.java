/** Finds the mounts of a host and talks to them through extended attributes. */
@NullMarked
package io.curvefs.client.control;

import org.jspecify.annotations.NullMarked;
