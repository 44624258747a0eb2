/** Samples a mount, and explains what limits a job's speed. */
@NullMarked
package io.curvefs.tools.doctor;

import org.jspecify.annotations.NullMarked;
