/** Summarizes access logs. */
@NullMarked
package io.curvefs.tools.profile;

import org.jspecify.annotations.NullMarked;
