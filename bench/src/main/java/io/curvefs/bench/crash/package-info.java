/**
 * The volume crash test, {@code bench/volume}. It starts a temporary local cluster and kills
 * servers and mounts at random while files are written, changed and removed. Every byte is compared
 * with a model, and every block's ownership is checked. It runs the same commands as a user, treats
 * the processes as black boxes, and queries space usage as the commands do. It does no command-line
 * parsing.
 */
@NullMarked
package io.curvefs.bench.crash;

import org.jspecify.annotations.NullMarked;
