/**
 * Flow control: concurrency and rate limits, retry backoff and circuit breaking. Callers can supply
 * the time; the package starts no thread and knows no kind of storage.
 */
@NullMarked
package io.curvefs.runtime.flow;

import org.jspecify.annotations.NullMarked;
