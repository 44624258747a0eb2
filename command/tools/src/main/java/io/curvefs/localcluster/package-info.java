/**
 * Runs CurveFS commands as processes on this machine: assigns their ports, and starts and stops
 * them. Used where a complete installation is needed: quickstart, benchmarks and crash tests.
 *
 * <p>Must not depend on the internals of these processes.
 */
@NullMarked
package io.curvefs.localcluster;

import org.jspecify.annotations.NullMarked;
