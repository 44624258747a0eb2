/**
 * Clones directory trees so that the copies share their objects. Uses system calls with the
 * caller's permissions, and does not depend on mount internals.
 */
@NullMarked
package io.curvefs.client.clone;

import org.jspecify.annotations.NullMarked;
