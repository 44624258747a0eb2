/**
 * The {@code bench/epochs} benchmark: starts a temporary local cluster, reads shuffled epochs of a
 * training dataset from each tier, and reports the throughput ratios. It runs the same commands as
 * a user and observes mounts only through {@link io.curvefs.client.mount.MountControlClient}. It
 * does no command-line parsing.
 */
@NullMarked
package io.curvefs.bench.epochs;

import org.jspecify.annotations.NullMarked;
