# shellcheck shell=bash
# doctor-for-command.sh COUNT ARGUMENT... COMMAND... : runs 'curvefs doctor' with the COUNT arguments while COMMAND runs.
#
# COMMAND is not a child of the JVM, which would close its descriptors and lose its signals. It survives a JVM crash.
set -u
# shellcheck source=libexec/run-command.sh
. "${BASH_SOURCE[0]%/*}/run-command.sh"

# start_doctor ARGUMENT... : waits for the first sample and sets report_format, which is empty after a failure.
start_doctor() {
  open_pipes
  (
    trap '' "${signals[@]}"
    exec <&"$lifetime_reader" 6>&"$output_writer" {lifetime_writer}>&-
    # The JVM would handle SIGQUIT and SIGUSR2 although they are ignored.
    export CURVEFS_JAVA_FLAGS="-Xrs -Dcurvefs.doctor.command=true ${CURVEFS_JAVA_FLAGS:-}" _JAVA_SR_SIGNUM=51
    exec "$BASH" "${BASH_SOURCE[0]%/*}/../bin/curvefs" doctor "$@"
  ) &
  doctor_pid=$!
  exec {output_writer}>&-
  until read -r -u "$output_reader" report_format || (($? <= 128)); do :; done
}

main() {
  local exit_status
  if (($# == $1 + 1)); then
    echo "curvefs: no command follows '--': use curvefs doctor PATH -- COMMAND" >&2
    return 2
  fi
  if ! type -P -- "${*:2+$1:1}" > /dev/null; then
    echo "curvefs: ${*:2+$1:1}: command not found, or not executable" >&2
    return 127
  fi
  record_signals
  start_doctor "${@:2:$1}"
  if [ -z "$report_format" ]; then
    wait "$doctor_pid"
    return
  fi
  [ "$report_format" != json ] || exec >&2
  if ((${#received_signals[@]} == 0)); then
    run_command "${@:2+$1}"
    exit_status=$?
  else
    echo "curvefs: received SIG${received_signals[0]}; the command was not started" >&2
    exit_status=$((128 + $(kill -l "${received_signals[0]}")))
  fi
  echo >&"$lifetime_writer" # the end of the pipe would come later, and lengthen the measurement
  wait "$doctor_pid"
  return "$exit_status"
}

# On one line, so that bash reads no more of this file, which an upgrade may replace.
main "$@"; exit
