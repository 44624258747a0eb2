/**
 * Black-box tests of consistency under faults. Worker processes (consistency/worker.py in the test
 * resources) use real mounts and record a history, which the checks compare with the documented
 * guarantees. Nothing here depends on how the client or the metaservers work.
 *
 * <p>A failed run prints examples of each violation, and the directory with its logs and histories.
 * To add an operation, write a role in worker.py, list it in {@code Workload}, and add its rule to
 * {@code Checker} and {@code CheckerTest}.
 *
 * <p>The system properties start with {@code curvefs.test.}. {@code seed} and {@code seeds} are the
 * first seed and the number of seeds; a seed fixes the faults, but not the timing of the workers.
 * {@code mount-options} adds mount options. {@code kills}, {@code upgrades} and {@code
 * outage-seconds} size the runs with those faults. {@code torch-python} names an interpreter with
 * PyTorch for the training job. {@code java-flags=-Dcurvefs.fuse.resend=false} restarts workers as
 * on kernels before 6.9.
 */
package io.curvefs.e2e.consistency;
