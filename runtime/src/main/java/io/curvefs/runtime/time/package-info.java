/**
 * The clock and the scheduler, which tests and the simulation replace. Correctness must not depend
 * on the time of day, except to keep ids unique after metadata is restored from a backup.
 */
@NullMarked
package io.curvefs.runtime.time;

import org.jspecify.annotations.NullMarked;
