/**
 * Client-side quota tools: waiting until usage is counted, and checking the counters against the
 * tree. Depends on neither FUSE nor the commands.
 */
@NullMarked
package io.curvefs.client.quota;

import org.jspecify.annotations.NullMarked;
