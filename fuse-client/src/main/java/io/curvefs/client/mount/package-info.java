/** The mount process: its options, wiring, and life cycle from mount to unmount. */
@NullMarked
package io.curvefs.client.mount;

import org.jspecify.annotations.NullMarked;
