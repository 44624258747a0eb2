/** Rate limiting for transfers. Depends on no other package. */
@NullMarked
package io.curvefs.client.throttle;

import org.jspecify.annotations.NullMarked;
