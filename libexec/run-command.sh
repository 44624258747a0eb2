# shellcheck shell=bash
# Sourced by scripts that run a user's command beside a process of ours. The command gets the script's signals, descriptors and
# environment. Our process reports on the output pipe that it is ready, and ends when the lifetime pipe has no writer left.

signals=(HUP INT QUIT TERM USR1 USR2 ALRM XCPU)
received_signals=() forwarded_count=0

is_in_terminal_foreground() {
  local stat
  read -r stat < /proc/self/stat
  # shellcheck disable=SC2086 # splits the fields
  set -- ${stat##*) }
  [ "$3" = "$6" ] # pgrp and tpgid
}

forward_signals() {
  local signal
  while ((forwarded_count < ${#received_signals[@]})); do
    signal=${received_signals[forwarded_count++]}
    if [[ $signal != INT && $signal != QUIT ]] || ! is_in_terminal_foreground; then # the terminal signals the command itself
      kill "-$signal" "$command_pid"
    fi
  done
}

record_signals() {
  local signal
  # The traps only record: a 'read' in a trap would cancel the timeout of the one that it interrupts.
  for signal in "${signals[@]}"; do
    # shellcheck disable=SC2064 # each trap names its own signal
    trap "received_signals+=($signal)" "$signal"
  done
}

# shellcheck disable=SC2034 # output_writer is for the caller
open_pipes() {
  exec {lifetime_reader}< <(:) {output_reader}< <(:)
  exec {lifetime_writer}> "/proc/self/fd/$lifetime_reader" {output_writer}> "/proc/self/fd/$output_reader"
}

# run_command COMMAND... : returns its exit status.
run_command() {
  (
    trap - INT QUIT # bash ignores them in background commands
    exec {lifetime_reader}<&- {lifetime_writer}>&- {output_reader}<&-
    exec -- "$@"
  ) <&0 &
  command_pid=$!
  # A second writer of the pipe: if this script is killed, the command must not continue on the local disk.
  # It outlives the command for a moment, and must not keep the working directory's mount busy.
  (trap '' "${signals[@]}" && cd / && exec tail --pid="$command_pid" -s 0.2 -f /dev/null) > /dev/null 2>&1 &
  {
    # A 'wait' that a trap interrupts does not return the command's status.
    while kill -0 "$command_pid"; do
      forward_signals
      read -r -t 0.2 -u "$lifetime_reader" # only a delay
    done
    trap '' "${signals[@]}"
    wait "$command_pid"
  } 2> /dev/null
}
