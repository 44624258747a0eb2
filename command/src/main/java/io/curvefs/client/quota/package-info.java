/**
 * What quotas count, seen from outside: waiting until it is counted, and comparing it with the
 * tree. Knows neither FUSE nor commands.
 */
@NullMarked
package io.curvefs.client.quota;

import org.jspecify.annotations.NullMarked;
