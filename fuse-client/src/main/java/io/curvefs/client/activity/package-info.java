/**
 * Counts a mount's requests for each Slurm job, pod and user, and defines the sample that {@code
 * curvefs doctor} reads. Knows neither FUSE nor the caches.
 */
@NullMarked
package io.curvefs.client.activity;

import org.jspecify.annotations.NullMarked;
