/**
 * Counts a mount's requests for each Slurm job, pod and user, for the samples of {@code curvefs
 * doctor} and the reports that {@code curvefs top} ranks. Knows neither FUSE nor the caches.
 */
@NullMarked
package io.curvefs.client.activity;

import org.jspecify.annotations.NullMarked;
