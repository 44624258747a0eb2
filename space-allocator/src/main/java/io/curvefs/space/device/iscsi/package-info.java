/**
 * Access to the logical units of iSCSI targets through libiscsi.
 *
 * <p>Must not depend on how lost connections are replaced.
 */
@NullMarked
package io.curvefs.space.device.iscsi;

import org.jspecify.annotations.NullMarked;
