/**
 * A wall clock that tests can replace. Correctness must not depend on it, except to keep ids unique
 * after metadata is restored from a backup.
 */
@NullMarked
package io.curvefs.runtime.time;

import org.jspecify.annotations.NullMarked;
