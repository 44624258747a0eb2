/** The {@code doctor} command, which samples a mount and explains what limits a job's speed. */
@NullMarked
package io.curvefs.cli.doctor;

import org.jspecify.annotations.NullMarked;
