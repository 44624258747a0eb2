/**
 * A process's meters: their values by name, and the Prometheus endpoint. Independent of the metered
 * components, except for the process itself.
 */
@NullMarked
package io.curvefs.runtime.metrics;

import org.jspecify.annotations.NullMarked;
