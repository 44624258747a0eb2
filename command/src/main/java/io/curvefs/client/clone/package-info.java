/**
 * Copies of trees that share their objects, made by system calls with the rights of the caller.
 * Knows nothing of the inside of a mount.
 */
@NullMarked
package io.curvefs.client.clone;

import org.jspecify.annotations.NullMarked;
