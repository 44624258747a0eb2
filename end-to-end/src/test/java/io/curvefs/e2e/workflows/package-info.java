/**
 * Runs users' workflows under failures and settings, through real mounts, and judges each by its
 * user's own check. It must not know how a mount journals, marks or commits data.
 *
 * <p>A workflow is a row in {@code workflows/workflows.py}, and a setting a constant of {@code
 * Setting}. A job continues on another host after a {@code Failure}, and stays on its host during a
 * {@code Disruption}.
 */
package io.curvefs.e2e.workflows;
