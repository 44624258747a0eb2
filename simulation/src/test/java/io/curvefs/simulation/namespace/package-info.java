/**
 * Workloads and checkers for names, attributes, locks, quotas and the trash. They know the cluster
 * only through the clients of its hosts.
 */
@NullMarked
package io.curvefs.simulation.namespace;

import org.jspecify.annotations.NullMarked;
