#!/usr/bin/env bash
# Moves clients from ZooKeeper to coord, and back; see docs/zookeeper/move.md. site.sh has the settings.
#
# The script decides nothing, and undoes nothing. In each round it collects the reports of the servers, lets coord on one of them
# decide, and carries out the orders. internal/zk/zkmove/plan has the rules. The orders are lines:
#
#   show TEXT, say TEXT    print on standard output, or on standard error
#   run JSON               pass this to the next decision
#   take SERVER STEP       run these steps at once; their output is the input of the following ones
#   report SERVER [STEP]   run these steps at once, and keep the reports
#   next, end CODE TEXT    begin the next round, or exit with this last line
#
# Lists are words in a string, because bash before 4.4 takes an empty array for unset. macOS has 3.2.
[ -n "${BASH_VERSION:-}" ] || { echo "move.sh needs bash" >&2; exit 2; }
set -euo pipefail +o posix
if [ ! -r "$(dirname "$0")/site.sh" ]; then
  echo "move.sh has failed: nothing has changed; put site.sh into the directory of move.sh" >&2
  exit 1
fi
if grep -q $'\r' "$(dirname "$0")/site.sh"; then
  echo "move.sh has failed: nothing has changed; site.sh has the line ends of Windows, so save it with those of Unix" >&2
  exit 2
fi
# shellcheck source=deploy/zookeeper/site.sh
. "$(dirname "$0")/site.sh"
for setting in SERVERS ZOO_CFG ZOO_UNIT ZOO_USER COORD_FILE COORD_DIR CLIENT_PORT WORK START_TIME STOP_TIME; do
  [ -n "${!setting:-}" ] || { echo "move.sh has failed: nothing has changed; set $setting in site.sh" >&2; exit 1; }
done
for setting in START_TIME STOP_TIME; do
  if [[ ! ${!setting} =~ ^([0-9.]+(h|m|s|ms))+$ ]]; then
    echo "move.sh has failed: nothing has changed; $setting in site.sh is ${!setting}, but needs a unit, as in 90s or 2m" >&2
    exit 1
  fi
done

usage() {
  cat >&2 <<END
usage: $0 check|standby|cut-over|open|import|check-back|back [FLAG...]
The usual order is check, standby, cut-over. For the guide, run on a server: coord manual zookeeper/move
END
  exit 2
}

case ${1:-} in
check | standby | import | cut-over | open | check-back | back) ;;
*) usage ;;
esac

again="$0 $*" flags=''
decision="decide --servers $(IFS=, && printf %q "${SERVERS[*]}") --script $(printf %q "$0") --again $(printf %q "$again")"
for flag in "${@:2}"; do
  case $flag in
  -h | --help) usage ;;
  --minority) decision+=" $flag" ;;
  *) flags+=$(printf ' %q' "$flag") ;;
  esac
done
settings="--command $1 --zoo-cfg $ZOO_CFG --zoo-unit $ZOO_UNIT --zoo-user $ZOO_USER --coord-file $COORD_FILE --coord-dir $COORD_DIR"
settings+=" --work $WORK --client-port $CLIENT_PORT --start-time $START_TIME --stop-time $STOP_TIME --endpoints unix:${COORD_DIR%/}/admin.sock"

# seconds DURATION rounds a duration such as 1m30s down.
seconds() {
  awk -v text="$1" 'BEGIN {
    unit["h"] = 3600; unit["m"] = 60; unit["s"] = 1
    while (match(text, /[a-z]+/)) {
      sum += substr(text, 1, RSTART - 1) * unit[substr(text, RSTART, RLENGTH)]
      text = substr(text, RSTART + RLENGTH)
    }
    print int(sum)
  }'
}

start_seconds=$(seconds "$START_TIME") stop_seconds=$(seconds "$STOP_TIME")
step_seconds=$((start_seconds > 20 ? start_seconds : 20)) # a short START_TIME mustn't give up servers that are only busy

trial='' # how many seconds a check has needed to try the import or the export; empty before that

# limit ARGUMENTS prints how many seconds a server has for a step, or nothing for no limit.
# START_TIME says nothing about the time to copy the data. Only a trial tells slow from hung there.
limit() {
  case $1 in
  "report await-"*) echo $((step_seconds + start_seconds)) ;;
  "report open:"*) echo $((step_seconds + stop_seconds)) ;;
  "report import"* | "report export:"*) echo $((step_seconds + 2 * ${trial:-0})) ;;
  "take give-"*) [ -z "$trial" ] || echo $((step_seconds + 2 * trial)) ;;
  *) echo $step_seconds ;;
  esac
}

up=${SERVERS[*]} # a server that is lost isn't asked again, because the wait would lengthen the pause
jobs='' step='' looking='' round=0 signals=0 heeded=0 ending="has failed" last=''
run='' overflows=0 make_room="make room there, or set TMPDIR to another directory"

# See check_room for the reserve. It is random, because a file system may compress.
if ! tmp=$(mktemp -d) || ! head -c 524288 /dev/urandom >"$tmp/reserve"; then
  [ -z "$tmp" ] || rm -rf "$tmp"
  echo "move.sh has failed: it can't write to ${TMPDIR:-/tmp} on this machine; nothing has changed; $make_room, and run: $again" >&2
  exit 1
fi

finish() {
  local code=$?
  rm -rf "$tmp" || true # a late job may still write there
  [ $overflows = 0 ] || [ $code = 0 ] || last="${last:-move.sh has failed: no server is known to serve; next: $again}; but ${tmp%/*} on this machine was full, so first $make_room"
  echo "${last:-move.sh $ending: no server has decided how to go on; read the lines above, check site.sh, ssh, and that all servers have this release of coord, and run: $again}" >&2 || true
  exit $code
}

interrupt() {
  trap '' INT TERM HUP PIPE
  signals=$((signals + 1)) ending="was interrupted"
}

trap finish EXIT
trap interrupt INT TERM
trap 'exec >/dev/null 2>&1; interrupt' HUP PIPE # the terminal is gone

# start SERVER ARGUMENTS INPUT runs a part of a round on a server, in the background. The jobs of a
# round take the same step, or only report.
start() {
  [[ " $up " = *" $1 "* && $signals = "$heeded" ]] || return 0
  local files=$tmp/$round.$1 command="coord zookeeper step $2 $settings --server $1 --$flags"
  (
    set +e
    (on "$1" "$command") <"$3" >"$files.out" 2>"$files.err"
    echo $? >"$files.code"
  ) </dev/null >/dev/null 2>&1 &
  [[ -n $jobs && $2 = report ]] || step=$2
  jobs+=" $!:$1"
}

# await LOSE waits until the jobs have ended, or until the rest are late. Giving up servers helps
# only if a majority remains, because nothing serves otherwise. So a step has its limit only once
# a majority is done, and from then on it gets START_TIME at least.
await() {
  local majority=$((${#SERVERS[@]} / 2 + 1)) began=$SECONDS since='' told='' shown=$SECONDS job server code busy alive slow
  seconds=$(limit "$step")
  while [ $signals = "$heeded" ]; do
    busy=0 alive=0 slow=''
    for server in $up; do alive=$((alive + 1)); done
    for job in $jobs; do
      if kill -0 "${job%%:*}" 2>/dev/null; then busy=$((busy + 1)) slow+=" ${job#*:}" && continue; fi
      outcome "${job#*:}"
      if [ "$code" = 255 ] || [[ $code != 0 && -n $1 ]]; then alive=$((alive - 1)); fi
    done
    [ $busy != 0 ] || break

    if [ $((SECONDS - shown)) -ge 15 ]; then
      shown=$SECONDS
      echo "move.sh: after $((SECONDS - began)) s, still $(activity "$slow")" >&2 || true
    fi

    # A look has its limit in any case, so that a second run or Ctrl-C comes to an end.
    if [ $((alive - busy)) -ge $majority ] || [ $alive -lt $majority ] || [ -n "$looking" ]; then
      since=${since:-$SECONDS}
    else
      since=''
    fi
    if [ $((SECONDS - began)) -gt "${seconds:-$step_seconds}" ]; then
      if [[ -n $seconds && -n $since ]]; then
        [ $((SECONDS - since)) -le $step_seconds ] || break
      elif [ -z "$told" ]; then
        told=yes
        echo "move.sh: a step is slow, but the run can't go on without it; waiting until it ends, or until Ctrl-C" >&2 || true
      fi
    fi
    sleep 0.03 || true
  done
  case $step in "report check-move:"* | "report check-back:"*) trial=$((SECONDS - began)) ;; esac
}

# activity SERVERS says what these servers are doing. Each name follows a space.
activity() {
  local tried=${trial:+; the check took $trial s}
  case $step in
  "take give-"*) echo "copying the backup from$1; $(($(wc -c <"$tmp/$round.${1# }.out") >> 20)) MiB so far" ;;
  "report check-"*) echo "checking on$1" ;;
  "report import"*) echo "importing on$1$tried" ;;
  "report export:"*) echo "exporting on$1$tried" ;;
  "report await-zookeeper:"*) echo "waiting until ZooKeeper serves on$1" ;;
  "report await-"*) echo "waiting for coord on$1" ;;
  *) echo "waiting for$1" ;;
  esac
}

# check_room interrupts the run if the temporary directory is full. Outputs may be cut short then,
# and the servers would seem lost just when nothing serves. The room of the reserve is enough for
# the reports with which the run starts a service again.
check_room() {
  if { printf '%262144s' '' >"$tmp/$round.spare"; } 2>/dev/null; then
    rm -f "$tmp/$round.spare" || true # the caller needs that room for the reports
    return
  fi

  echo "move.sh: ${tmp%/*} on this machine is full" >&2 || true
  rm -f "$tmp/reserve" "$tmp/input" || true
  overflows=$((overflows + 1)) signals=$((signals + 1))
  [ $overflows -lt 3 ] || exit 1
}

# outcome SERVER sets code to the exit code of the server's job.
outcome() { read -r code 2>/dev/null <"$tmp/$round.$1.code" || code=1; }

# collect OUTPUT [LOSE] waits for the jobs, and saves the output of those that succeed. A server is lost if ssh fails, if it is late,
# or with LOSE if its job fails. A signal leaves the jobs behind, because Ctrl-C ends ssh, but not the step.
collect() {
  local job server code line seconds
  : >"$1" || true
  if [ -n "$jobs" ]; then
    await "${2:-}"
    check_room
  fi
  for job in $jobs; do
    server=${job#*:}
    [ $signals = "$heeded" ] || break
    if kill -0 "${job%%:*}" 2>/dev/null; then code=late; else outcome "$server"; fi
    # A backup is renamed, so this machine has one copy at a time, in a check as in the way back.
    if [[ $code = 0 && $step = "take give-"* ]]; then mv -f "$tmp/$round.$server.out" "$1" || true; continue; fi
    if [ $code = 0 ]; then cat "$tmp/$round.$server.out" >>"$1" || true; continue; fi
    if [ $code = 255 ]; then
      echo "move.sh: $server can't be reached: $(tail -n 1 "$tmp/$round.$server.err")" >&2 || true
    elif [ $code = late ]; then
      code=255
      echo "move.sh: $server hasn't finished its step within $seconds s, so its state is unknown;" \
        "look for its process coord zookeeper step, and raise START_TIME if that is only slow" >&2 || true
    else
      while IFS= read -r line; do echo "$server: $line" >&2 || true; done <"$tmp/$round.$server.err"
    fi
    if [ $code = 255 ] || [ -n "${2:-}" ]; then up=" $up " up=${up/ $server / }; fi
  done
  rm -f "$tmp"/[0-9]* || true
  jobs='' round=$((round + 1))
}

look() {
  local server looking=yes
  heeded=$signals
  [ $signals = 0 ] || decision+=" --interrupted"
  for server in $up; do start "$server" report /dev/null; done
  collect "$tmp/reports" lose
}

decide() {
  local server
  { printf '%s\n' "$run" && cat "$tmp/reports"; } >"$tmp/facts" || true
  for server in $up; do
    start "$server" "$decision" "$tmp/facts"
    collect "$tmp/orders"
    if [ -s "$tmp/orders" ] || [ $signals != "$heeded" ]; then return; fi
  done
  exit 1
}

obey() {
  local order rest taken=''
  while IFS= read -r rest && [ $signals = "$heeded" ]; do
    order=${rest%% *} rest=${rest#* }
    case $order in
    show) printf '%s\n' "$rest" || true ;;
    say) printf '%s\n' "$rest" >&2 || true ;;
    run) run=$rest ;;
    take) start "${rest%% *}" "take ${rest#* }" /dev/null ;;
    report)
      [ -n "$taken" ] || collect "$tmp/input"
      taken=yes
      start "${rest%% *}" "report${rest#"${rest%% *}"}" "$tmp/input"
      ;;
    next) collect "$tmp/reports" lose && return ;;
    end) last=${rest#* } && exit "${rest%% *}" ;;
    esac
  done <"$tmp/orders"
  [ $signals != "$heeded" ] || exit 1
}

look
while true; do
  decide
  obey
  if [ $signals != "$heeded" ]; then jobs='' round=$((round + 1)) && look; fi
done
