# Sourced by the commands beside it: finds a Java and says how to run our classes. Not a command itself.

# In another locale, as in containers and under cron, Java cannot name files that are not ASCII.
if [ "$(locale charmap 2> /dev/null)" != UTF-8 ]; then
  export LC_ALL=C.UTF-8
fi

# The checkout or package, wherever the command was linked from.
CURVEFS_HOME=$(readlink -f "${BASH_SOURCE[0]}")
CURVEFS_HOME=${CURVEFS_HOME%/*/*}
CURVEFS_HOME=${CURVEFS_HOME:-/}
# Our jars and those of others. The link is resolved once: a process keeps the build it began with.
if [ -z "${CURVEFS_LIB:-}" ] && [ ! -e "$CURVEFS_HOME/dist/current" ] && [ -d "$CURVEFS_HOME/lib" ]; then
  CURVEFS_LIB=$CURVEFS_HOME/lib # a package that was only unpacked
fi
CURVEFS_LIB=$(readlink -m "${CURVEFS_LIB:-$CURVEFS_HOME/dist/current}")

# select_java [TOOL] : finds a java of version 17 or later that comes with TOOL, such as javac. Sets 'java' to its path,
# 'java_version' to its major version, and 'java_release' to its JDK's release file. Runs it only if that file does not say.
select_java() {
  local real pattern=$'(^|\n)JAVA_VERSION="([0-9]+)'
  for java in ${JAVA_HOME:+"$JAVA_HOME/bin/java"} "$(command -v java)" /usr/lib/jvm/*/bin/java; do
    [ -x "$java" ] || continue
    real=$(readlink -f "$java")
    [ $# = 0 ] || [ -x "${real%/*}/$1" ] || continue
    java_release=$real
    read -r -d '' java_release 2> /dev/null < "${real%/bin/java}/release" || true
    if [[ $java_release =~ $pattern ]]; then
      java_version=${BASH_REMATCH[2]}
    else
      java_version=$("$java" -version 2>&1 | sed -n 's/.*version "\([0-9]*\).*/\1/p' | head -1) || true
    fi
    [ "${java_version:-0}" -lt 17 ] || return 0
  done
  return 1
}

# find_java [TOOL] : prints the path of that java.
find_java() {
  local java java_version java_release
  select_java "$@" && echo "$java"
}

# Prints the JAVA_HOME for Maven. It asks Java, whose path may be the shim of a version manager.
find_jdk_home() {
  local java
  if ! java=$(find_java javac); then
    echo "curvefs: no JDK 17 or later found: run 'bin/install-packages run', or set JAVA_HOME" >&2
    return 1
  fi
  "$java" -XshowSettings:properties -version 2>&1 | sed -n 's/^ *java\.home = //p'
}

# has_class_archives DIRECTORY : whether the archives of a directory of jars were made by the selected JDK and at this very
# path; with others they could not be read.
has_class_archives() {
  local origin=
  IFS= read -r -d '' origin 2> /dev/null < "$1/classes/origin" || true
  [ "$origin" = "$1 $java_release" ]
}
# The list in libexec whose archive the program uses. The JVM relocates all of an archive, so short commands have a small one.
class_list=classes

# Exports CURVEFS_USER_HOME: $HOME if it replaces the home directory of the passwd entry, and else nothing. su and sudo may
# leave another user's $HOME, which is ignored. Workers keep the choice that was made for their mount.
choose_home() {
  [ -z "${CURVEFS_SUPERVISOR:-}" ] || return 0
  export CURVEFS_USER_HOME=
  [[ ${HOME:-} == /?* && ${CURVEFS_JAVA_FLAGS:-} != *-Duser.home=* && $HOME != "$(unset HOME && echo ~)" ]] || return 0
  if [[ -d $HOME && -w $HOME && ($EUID != 0 || -O $HOME) ]]; then
    CURVEFS_USER_HOME=$HOME
  fi
}
choose_home

# Whether libraries can be unpacked into a directory and run from there.
runs_programs() {
  local probe runs=1
  probe=$(mktemp "$1/curvefs-XXXXXXXX" 2> /dev/null) || return 1
  chmod 700 "$probe" && [ -x "$probe" ] && runs=0
  rm -f "$probe"
  return "$runs"
}

# Hardened hosts mount /tmp noexec or read-only: sets CURVEFS_TMP to another directory for temporary files, and else to nothing.
find_tmp() {
  local mounts
  CURVEFS_TMP=
  case ${CURVEFS_JAVA_FLAGS:-} in *-Djava.io.tmpdir=*) return ;; esac
  # Most hosts need no probe, which costs three processes.
  read -r -d '' mounts < /proc/self/mounts || true
  [ ! -L /tmp ] && [ -w /tmp ] && [[ ! $mounts =~ \ /(tmp)?\ [^\ ]+\ [^\ ]*noexec ]] && return
  runs_programs /tmp && return
  for CURVEFS_TMP in ${TMPDIR:+"$TMPDIR"} /var/tmp "${HOME:-/root}/.cache/curvefs/tmp" /var/cache/curvefs/tmp; do
    case $CURVEFS_TMP in */curvefs/tmp) (umask 077 && mkdir -p "$CURVEFS_TMP") 2> /dev/null ;; esac
    if runs_programs "$CURVEFS_TMP"; then
      export TMPDIR=$CURVEFS_TMP
      return
    fi
  done
  echo "curvefs: no temporary directory allows executing files: /tmp and /var/tmp are read-only" \
    "or mounted noexec. Metaservers need one: set TMPDIR" >&2
  CURVEFS_TMP= # other commands do without
}

# cgroup_directories CONTROLLER ROOT : prints this process's cgroup and its ancestors, for cgroup v1 and v2. A container may
# see only some of them.
cgroup_directories() {
  local controllers path pattern root top below process=self
  [ ! "$2/proc/self" -ef "$2/proc/$BASHPID" ] || process=$$ # not this subshell, unless /proc is of another pid namespace
  while IFS=: read -r _ controllers path; do
    case ,$controllers, in
      ,,) pattern=' - cgroup2 ' ;;
      *,"$1",*) pattern=" - cgroup .*,$1(,|\$)" ;;
      *) continue ;;
    esac
    while read -r _ _ _ root top _; do
      [[ $path/ == "${root%/}"/* ]] || continue
      below=${path#"${root%/}"}
      while [[ $below == /?* ]]; do
        echo "$2$top$below"
        below=${below%/*}
      done
      echo "$2$top"
    done < <(grep -aE "$pattern" "$2/proc/self/mountinfo" | sed 's/\\134/\\/g') # systemd's names have backslashes
  done 2> /dev/null < "$2/proc/$process/cgroup"
}

# usable_cores [ROOT] : prints the cores that this process may use, given its CPU affinity and cgroup quota.
usable_cores() {
  local cores directory quota period
  if [[ ${CURVEFS_JAVA_FLAGS:-} =~ .*-XX:ActiveProcessorCount=([1-9][0-9]*) ]]; then
    echo "${BASH_REMATCH[1]}"
    return
  fi
  cores=$(unset OMP_NUM_THREADS OMP_THREAD_LIMIT && nproc) # training jobs set these, and nproc obeys them
  while read -r directory; do
    quota='' period=''
    {
      read -r quota period < "$directory/cpu.max" \
        || { read -r quota < "$directory/cpu.cfs_quota_us" && read -r period < "$directory/cpu.cfs_period_us"; } || true
    } 2> /dev/null
    if [[ $quota/$period =~ ^[1-9][0-9]*/[1-9][0-9]*$ ]] && ((quota < cores * period)); then
      cores=$(((quota + period - 1) / period))
    fi
  done < <(cgroup_directories cpu "${1:-}")
  echo "$cores"
}

# usable_memory_mib [ROOT] : prints the host's memory or the lowest limit of the cgroup and its ancestors, whichever is less.
usable_memory_mib() {
  local directory files=("${1:-}/proc/meminfo")
  while read -r directory; do
    files+=("$directory"/memory.{max,high,limit_in_bytes,stat}) # in v1, memory.stat also covers ancestors that are hidden
  done < <(cgroup_directories memory "${1:-}")
  { cat "${files[@]}" 2> /dev/null || true; } | awk '
    /^MemTotal/ { bytes = $2 * 1024 }
    /^(hierarchical_memory_limit )?[1-9][0-9]*$/ && $NF + 0 < bytes { bytes = $NF + 0 }
    END { print int(bytes / 1048576) }'
}

# lower_oom_score [ROOT] : makes the OOM killer prefer other processes, unless one of ours takes nearly all memory. Keeps a score
# that was set by an admin or the kubelet. Has no effect without CAP_SYS_RESOURCE.
lower_oom_score() {
  local score file=${1:-}/proc/self/oom_score_adj
  { read -r score < "$file" && [ "$score" = 0 ] && echo -900 > "$file"; } 2> /dev/null || true
}

# Whether the user has selected a garbage collector; the JVM refuses to start with two.
user_selects_collector() {
  [[ "${CURVEFS_JAVA_FLAGS:-} ${JAVA_TOOL_OPTIONS:-} ${JDK_JAVA_OPTIONS:-} ${_JAVA_OPTIONS:-}" \
    =~ -XX:\+Use(Serial|Parallel|G1|Z|Shenandoah|Epsilon)GC ]]
}

# heap_mib DEFAULT : prints the heap limit, which the user's -Xmx overrides.
heap_mib() {
  if [[ ! ${CURVEFS_JAVA_FLAGS:-} =~ .*-Xmx([1-9][0-9]*)([kKmMgGtT]?) ]]; then
    echo "$1"
    return
  fi
  case ${BASH_REMATCH[2]} in
    '') echo $((BASH_REMATCH[1] >> 20)) ;;
    [kK]) echo $((BASH_REMATCH[1] >> 10)) ;;
    [mM]) echo "${BASH_REMATCH[1]}" ;;
    [gG]) echo $((BASH_REMATCH[1] << 10)) ;;
    [tT]) echo $((BASH_REMATCH[1] << 20)) ;;
  esac
}

# choose_collector CORES HEAP_MIB [SERIAL_FLAG...] : for mounts and metaservers. The serial collector takes the least CPU
# time, but its pauses stop all cores and grow with the heap.
choose_collector() {
  if (($1 >= 8 || ($1 > 2 && $(heap_mib "$2") >= 2048))); then
    collector=(-XX:+UseG1GC)
  else
    collector=(-XX:+UseSerialGC "${@:3}")
  fi
}
collector=(-XX:+UseSerialGC)

# Whether the user has set the compilation level, which takes precedence over our compiler flags.
user_selects_compiler() {
  [[ ${CURVEFS_JAVA_FLAGS:-} =~ TieredStopAtLevel=|TieredCompilation|CompilationMode=|-Xint ]]
}

# The interpreter collects the profiles for C2, because C1 code that collects them runs at half the speed.
interpreter_profiling=(-XX:+UnlockDiagnosticVMOptions -XX:Tier0ProfilingStartPercentage=5 -XX:Tier0InvokeNotifyFreqLog=4)

# choose_compiler CORES [FLAG] : for mounts. With few cores, C2 compiles only what compiler.json names. The thresholds of
# tier 4 are below those of tier 3, so a method is compiled once: by C2 or, if it is excluded, by C1 without profiling.
# The JVM reports on standard output that it has read the file, unless FLAG redirects that.
choose_compiler() {
  ! user_selects_compiler || return 0
  (($1 < 8)) || return 0
  compiler=("${interpreter_profiling[@]}" -XX:CompilerDirectivesFile="$CURVEFS_HOME/libexec/compiler.json"
    -XX:Tier3InvocationThreshold=400 -XX:Tier3MinInvocationThreshold=200 -XX:FreqInlineSize=50
    -XX:Tier4InvocationThreshold=60 -XX:Tier4MinInvocationThreshold=30 -XX:Tier4CompileThreshold=1000 "${@:2}")
}

# choose_server_compiler CORES : for the metaserver and the embedded store, if they have no core to spare for compiling.
# With Java 17, C1 code only counts calls, and C2 starts later. Later versions inline by relative call counts, which such
# code does not update, so their C2 inlines less instead.
choose_server_compiler() {
  local java java_version java_release
  ! user_selects_compiler || return 0
  (($1 <= 2)) || return 0
  if select_java && [ "$java_version" = 17 ]; then
    compiler=("${interpreter_profiling[@]}" -XX:-C1Profile{Branches,Calls,VirtualCalls,InlinedCalls,Checkcasts}
      -XX:Tier4InvocationThreshold=30000 -XX:Tier4MinInvocationThreshold=5000 -XX:Tier4CompileThreshold=100000
      -XX:Tier4BackEdgeThreshold=250000 -XX:Tier3InvocationThreshold=30 -XX:Tier3MinInvocationThreshold=15)
    # Only C2 uses the processor's AES instructions, so the ciphers do not wait.
    compiler+=(-XX:CompileCommand=quiet '-XX:CompileCommand=CompileThresholdScaling,com.sun.crypto.provider.*::*,0.03')
  else
    compiler=(-XX:FreqInlineSize=50 -XX:MaxInlineLevel=5 -XX:InlineSmallCode=1000)
  fi
}
compiler=()

# Class path and main class of the curvefs command.
program=("$CURVEFS_LIB/*" io.curvefs.client.cli.Curvefs)

# curvefs_java HEAP_MIB ARGUMENT... : becomes the program.
curvefs_java() {
  local java java_version java_release heap=$1 flags archive=$CURVEFS_LIB/classes/$class_list.jsa jars=("$CURVEFS_LIB"/curvefs-*.jar)
  shift
  if ! select_java; then
    echo "curvefs: no Java 17 or later found: install one (apt-get install openjdk-17-jre-headless or a later one;" \
      "RHEL and Rocky: dnf install java-21-openjdk-headless; Amazon Linux: java-21-amazon-corretto-headless), or set JAVA_HOME" >&2
    exit 1
  fi
  if [ ! -e "${jars[0]:-}" ]; then
    echo "curvefs: not built yet: run $CURVEFS_HOME/bin/build" >&2
    exit 1
  fi
  find_tmp
  # With pages of 64 KiB, the JVM reserves 320 KiB of each stack for itself, instead of 96.
  flags=(-Xss768k -XX:MaxDirectMemorySize=64g "-Xmx${heap}m" -XX:+ExitOnOutOfMemoryError -Xshare:auto
    -Dsun.jnu.encoding=UTF-8 -Dio.netty.tryReflectionSetAccessible=false --enable-native-access=ALL-UNNAMED
    -Dcurvefs.home="$CURVEFS_HOME" "${compiler[@]+"${compiler[@]}"}")
  flags+=(-Dsun.net.inetaddr.ttl=5) # S3 spreads its load by changing its addresses; the default is 30 s
  # The JVM prints its warnings to standard output, where they would break --json. It warns about its performance counters
  # whenever containers share /tmp. These flags would override the logging that the user has set in the JVM's own variables.
  if [[ ! "${JAVA_TOOL_OPTIONS:-} ${JDK_JAVA_OPTIONS:-}" =~ -Xlog|-verbose|PrintGC ]]; then
    flags+=(-Xlog:all=off:stdout '-Xlog:all=warning,perf+memops=off:stderr')
  fi
  user_selects_collector || flags+=("${collector[@]}")
  # The archive needs compressed object pointers, which ZGC and heaps of about 32 GiB or more do not have.
  if [ -e "$archive" ] && has_class_archives "$CURVEFS_LIB" && (($(heap_mib "$heap") <= 31 << 10)) \
    && [[ ${CURVEFS_JAVA_FLAGS:-} != *+UseZGC* ]]; then
    flags+=(-XX:SharedArchiveFile="$archive")
  fi
  if [ -n "$CURVEFS_TMP" ]; then
    flags+=(-Djava.io.tmpdir="$CURVEFS_TMP")
  fi
  # Without these copies, jffi and Netty unpack their libraries into the temporary directory, which may be full.
  # The JVM appends to sun.boot.library.path, whereas java.library.path would be replaced.
  if [ -d "$CURVEFS_LIB/jni" ]; then
    flags+=(-Djffi.boot.library.path="$CURVEFS_LIB/jni" -Dsun.boot.library.path="$CURVEFS_LIB/jni/boringssl")
  fi
  if [ -n "${CURVEFS_START_DIRECTORY:-}" ]; then
    flags+=(-Duser.dir="$CURVEFS_START_DIRECTORY")
  fi
  if [ -n "${CURVEFS_LOG:-}" ]; then
    flags+=(-Dcurvefs.log.file="$CURVEFS_LOG")
  fi
  # By default a JVM starts programs through jspawnhelper, which refuses a JVM of another version after a Java update.
  # VFORK does not copy the page tables of a large heap, but Java 25 deprecates it.
  if [ "$java_version" -ge 25 ]; then
    flags+=(-Djdk.lang.Process.launchMechanism=FORK)
  else
    flags+=(-Djdk.lang.Process.launchMechanism=VFORK)
  fi
  # Later ones warn of what libraries do to reach memory, unless it is allowed.
  if [ "$java_version" -ge 23 ]; then
    flags+=(--sun-misc-unsafe-memory-access=allow)
  fi
  exec ${CURVEFS_LAUNCHER:-} "$java" "${flags[@]}" ${CURVEFS_JAVA_FLAGS:-} \
    -cp "${program[@]}" "$@"
}
