/**
 * The volume crash test. It starts a temporary local cluster and kills servers and mounts at random
 * while files are written, changed and removed. Every byte is compared with a model, and every
 * block's ownership is checked. It runs the same commands as a user, treats the processes as black
 * boxes, and queries space usage as the commands do. It depends on no test library or fixture,
 * because {@code bench/volume} compiles it alone.
 */
@NullMarked
package io.curvefs.e2e.volume.crash;

import org.jspecify.annotations.NullMarked;
