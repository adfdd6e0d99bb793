#!/usr/bin/env bash
# Moves clients from ZooKeeper to coord, and back; see docs/zookeeper-move.md. site.sh has the settings.
#
# The script starts and stops services, and carries data between servers. coord decides whether a service has stopped, whose files
# are the newest, and whether the new service serves. Three rules hold:
#   - Every check comes before anything stops, and runs on every server, as the user that does the work later.
#   - A server that is known to be down isn't asked again, because the wait would lengthen the pause.
#   - Before each step that changes which service may be started, the script says so. Its last line holds however it ends.
#
# Lists of servers are words in a string, because bash before 4.4 takes an empty array for unset. macOS has 3.2.
[ -n "${BASH_VERSION:-}" ] || { echo "move.sh needs bash" >&2; exit 2; }
set -euo pipefail
if grep -q $'\r' "$(dirname "$0")/site.sh"; then
  echo "move.sh has failed: nothing has changed; site.sh has the line ends of Windows, so save it with those of Unix" >&2
  exit 2
fi
# shellcheck source=deploy/zookeeper/site.sh
. "$(dirname "$0")/site.sh"
: "${COORD_DIR:?}" "${WORK:?}"

COORD_DIR=${COORD_DIR%/}
as_coord="runuser -u coord --"
as_zookeeper="runuser -u $ZOO_USER --"
member="--endpoints unix:$COORD_DIR/admin.sock"
exported=$WORK/exported.backup # exists on the servers whose ZooKeeper has got coord's data, until the next move
# The entries of the data directory, without those of the file system.
coord_files="find $COORD_DIR/ -mindepth 1 -maxdepth 1 ! -name lost+found ! -name 'aquota.*' ! \( -type d -name '[.~#@]*' \)"
now=$(date +%Y%m%d-%H%M%S)-$$
again="$0 $*"
step=${1:-}
flags='' minority='' digest=''
[ $# = 0 ] || shift
for flag; do
  if [ "$flag" = --minority ]; then minority=$flag; else flags+=$(printf ' %q' "$flag"); fi
  if [ "$flag" = --ignore-digest ]; then digest=$flag; fi
done

#### Advice

advice='' undo='' ending="has failed"

say() { echo "move.sh: $*" >&2; }

# advise TEXT [UNDO] sets what holds from now on, and the command that runs if the script fails or is interrupted. That command runs
# without set -e, so the functions that it calls check each result.
advise() {
  advice=$1 undo=${2:-}
  say "$advice"
}

# refuse NEXT ends the script before it has changed anything.
refuse() {
  advice="nothing has changed; $1"
  exit 1
}

finish() {
  local code=$? command
  trap '' INT TERM HUP PIPE
  set +e
  if [ $code != 0 ]; then
    wait
    if [ -n "$undo" ] && [ "$ending" = "was interrupted" ]; then
      say "waiting for the commands that still run on the servers"
      ask "flock -w 180 $WORK true" "$up"
    fi
    while [ -n "$undo" ]; do
      command=$undo undo=''
      eval "$command"
    done
    echo "move.sh $ending: ${advice:-nothing has changed; repair that, and run: $again}" >&2
  fi
  rm -rf "$tmp"
}

#### Commands on servers

up=${SERVERS[*]} down=''

count() { wc -w <<<"$1" | tr -d ' '; }
is_majority() { [ $((2 * $(count "$1"))) -gt ${#SERVERS[@]} ]; }
first() { echo "${1%% *}"; }

# except LIST OTHERS prints the servers that are only in the first list.
except() {
  local server rest=''
  for server in $1; do [[ " $2 " = *" $server "* ]] || rest+=" $server"; done
  echo "${rest# }"
}

# ask COMMAND SERVERS runs a command on these servers at once, with the file $INPUT as its input, and @SERVER@ as their name.
# It sets ok and failed to where the command has and hasn't succeeded, and code to the last exit code. It prints nothing.
ask() {
  local server job jobs=''
  for server in $(except "$2" "$down"); do
    on "$server" "$(locked "${1//@SERVER@/$server}")" <"${INPUT:-/dev/null}" >"$tmp/$server.out" 2>"$tmp/$server.err" &
    jobs+=" $!:$server"
  done
  ok='' code=255
  for job in $jobs; do
    server=${job#*:}
    wait "${job%%:*}" && code=0 || code=$?
    [ "$code" != 0 ] || ok+="${ok:+ }$server"
    [ "$code" != 255 ] || lose "$server"
  done
  failed=$(except "$2" "$ok")
}

# locked COMMAND prints a command that holds a shared lock meanwhile. Ctrl-C ends ssh, but not the command on the server, and what
# undoes a step must wait for that step.
locked() {
  case $1 in
  flock*) echo "$1" ;;
  *) printf '%s\n' "mkdir -pm 700 $WORK && exec 9<$WORK && flock -s 9" "($1) 9<&-" 'exit $?' ;;
  esac
}

# lose SERVER gives up a server for the rest of this run.
lose() {
  say "$1 can't be reached: $(tail -n 1 "$tmp/$1.err")"
  down+="${down:+ }$1"
  up=$(except "$up" "$1")
}

# each COMMAND SERVERS is like ask, but shows the output of failures, and then fails.
each() {
  local server line output last=none
  ask "$@"
  for server in $(except "$failed" "$down"); do
    output=$(cat "$tmp/$server.out" "$tmp/$server.err")
    if [ "$output" = "$last" ]; then
      echo "$server: the same"
    else
      while IFS= read -r line; do echo "$server: $line"; done <<<"${output:-a command has failed without a message}"
    fi >&2
    last=$output
  done
  [ -z "$failed" ]
}

# show SERVER prints the output of the last command there.
show() {
  cat "$tmp/$1.out"
  cat "$tmp/$1.err" >&2
}

# download COMMAND SERVER saves the output of a command as the backup.
download() {
  ask "$1" "$2"
  mv "$tmp/$2.out" "$tmp/backup"
  [ $code = 0 ] || { say "$2 has no backup: $(cat "$tmp/$2.err")"; return 1; }
}

# there FUNCTION ARGUMENT... prints a command that runs a function of this script on a server. Its shell needn't be bash.
there() { echo "$(declare -f "$1"); $*"; }

# reach HOW-MANY opens the connections. It refuses unless all servers respond, or a majority.
reach() {
  each "command -v coord || { echo coord is not installed; exit 1; }" "$up" || true
  [ "$ok" = "$up" ] || refuse "install coord on $(except "$up" "$ok"), and run: $again"
  if [ "$1" = all ] && [ -n "$down" ]; then refuse "this step needs every server: bring $down back or correct SERVERS, and run: $again"; fi
  is_majority "$up" || refuse "a majority of SERVERS must be reachable: bring $down back, and run: $again"
  ask "$(there count_voters "$ZOO_CFG")" "$(first "$up")"
  if [ -z "$ok" ] || [ "$(cat "$tmp/$ok.out")" -le ${#SERVERS[@]} ]; then return; fi
  # A move to coord needs all of SERVERS, so a voter that is lost for good has to be left out there.
  local lack
  lack="$ZOO_CFG has $(cat "$tmp/$ok.out") voters, but SERVERS only ${#SERVERS[@]}"
  [[ $step != *back ]] || refuse "$lack; add the others, also those that are down, and run: $again"
  say "warning: $lack; the others are neither checked nor moved"
}

count_voters() { { cat "$1"; sed -n 's/^dynamicConfigFile *= *//p' "$1" | xargs -r cat; } | grep '^ *server\.' | grep -civ ':observer'; }

#### Services

served='' ran='' enabled='' # see pause

# serves SERVICE sets ok to the servers where coord or zookeeper serves ZooKeeper's clients, and fails if there are none.
serves() {
  ask "coord zookeeper serves $1 $CLIENT_PORT" "$up"
  [ -n "$ok" ]
}

# confirm SERVICE SERVERS waits until the service serves there.
confirm() { each "coord zookeeper serves $1 $CLIENT_PORT --wait $START_TIME" "$2"; }

# has_quorum TIME sets ok to the members of coord that are part of a majority, also in a standby.
has_quorum() { each "coord stat / --timeout $1 $member" "$up"; }

# For an init script, such as that of Debian's zookeeperd, systemctl ignores --now, and enable takes long. Its unit also stays
# active after the process has died, and then start does nothing.
start_unit() {
  if [ "$(systemctl show -p SubState "$1")" = SubState=exited ]; then systemctl restart "$1"; else systemctl start "$1"; fi ||
    { journalctl --unit "$1" --lines 5 --output cat --no-pager; return 1; }
  systemctl enable --quiet "$1"
}
start() { each "$(there start_unit "$1")" "$2"; }
stop() { each "systemctl disable --quiet $1; systemctl stop $1" "$2"; }

# pause SERVICE UNIT stops a service, and records where it has served, run, and been enabled. If the script fails later, it resumes.
pause() {
  serves "$1" || true
  served=$ok
  ask "systemctl is-active --quiet $2 || systemctl is-active $2 | grep -qx activating" "$up"
  ran=$ok
  ask "systemctl is-enabled --quiet $2" "$up"
  enabled=$ok
  if [ -n "$ran$enabled" ]; then
    advise "stopping $2; if the move ends here, start $2 again" "resume $1 $2"
  else
    advise "$2 was stopped before; if the move ends here, start the service that ran last, or repair that and run: $again" :
  fi
  ask "systemctl disable --quiet $2" "$up" # on all servers before the pause begins
  each "systemctl stop $2" "$up" || true   # coord zookeeper newest notices a server that still runs
}

# resume SERVICE UNIT undoes pause. A member that didn't run stays stopped, because its volume may be missing.
resume() {
  down='' up=${SERVERS[*]} # a lost connection mustn't leave a server stopped
  start "$2" "$ran"
  advice="nothing has moved; $2 runs again on ${ok:-no server}; to try again: $again"
  [ -n "$ran" ] || advice="nothing has moved, and $2 is stopped as before; repair that, and run: $again"
  each "systemctl enable --quiet $2" "$(except "$enabled" "$ran")"
  if [ -z "$served" ]; then return 0; fi
  confirm "$1" "$(except "$served" "$down")"
  advice="nothing has moved, and $2 serves again on ${ok:-no server}; to try again: $again"
}

# newest COMMAND sets chosen to the server whose files have every acknowledged write.
newest() {
  local server
  each "$1 --name @SERVER@" "$up" || true
  for server in $ok; do cat "$tmp/$server.out"; done >"$tmp/extents"
  INPUT=$tmp/extents each "coord zookeeper newest $minority" "$(first "$up")" && [ -n "$ok" ] || return 1
  chosen=$(cat "$tmp/$ok.out")
  say "$chosen has the newest files"
}

# retire SERVERS moves coord's data away, so that nobody starts it beside ZooKeeper.
retire() {
  each "systemctl stop coord-follow 2>/dev/null; systemctl disable --quiet coord; systemctl stop coord && mkdir -pm 700 $WORK/$now.coord &&
    $coord_files -exec mv -t $WORK/$now.coord {} + && rmdir --ignore-fail-on-non-empty $WORK/$now.coord" "$1"
}

#### Checks

# unit_is_alone UNIT fails if systemd lacks a unit, or would stop others with it.
unit_is_alone() {
  state=$(systemctl show -p LoadState "$1")
  case $state in *=not-found | *=masked | *=error | *=bad-setting) echo "systemd can't use the unit $1: $state"; return 1 ;; esac
  others=$(systemctl show -p RequiredBy -p RequisiteOf -p BoundBy -p ConsistsOf -p PropagatesStopTo "$1" | cut -d= -f2 | xargs)
  [ -n "$others" ] || return 0
  echo "systemd would stop these units with $1: $others"
  echo "next: with systemctl edit --full, remove $1 from their Requires=, Requisite=, BindsTo= and PartOf=; After= may stay"
  return 1
}

# unit_runs UNIT fails if stopping a unit would have no effect.
unit_runs() {
  systemctl is-active --quiet "$1" && [ "$(systemctl show -p SubState "$1")" != SubState=exited ] && return
  echo "ZooKeeper serves, but the unit $1 hasn't started it"
  echo "next: correct ZOO_UNIT in site.sh, or stop this server and start it with systemctl restart $1"
  return 1
}

# logins_are_readable UNIT ZOO_CFG USER fails if ZooKeeper couldn't read its JAAS file or its keytab, which coord's user may have got.
logins_are_readable() {
  { systemctl cat "$1"; cat "/etc/default/$1" "${2%/*}/environment" "${2%/*}/java.env" "${2%/*}/zookeeper-env.sh"; } 2>/dev/null |
    grep -v '^ *#' | tr " \"'" '\n' | sed -n 's/.*java\.security\.auth\.login\.config==*\(\/[^$%]*\)$/\1/p' |
    while read -r jaas; do
      echo "$jaas"
      sed -n '/^[[:space:]]*\/\//d; /^[[:space:]]*Server/,/};/s/.*keyTab *= *"\(\/[^"$]*\)".*/\1/p' "$jaas"
    done |
    while read -r file; do
      runuser -u "$3" -- test -r "$file" || { echo "ZooKeeper's user $3 can't read $file, which ZooKeeper needs for SASL"; exit 1; }
    done
}

check_zookeeper_stops() {
  each "$(there unit_is_alone "$ZOO_UNIT")" "$up"
  if serves zookeeper; then
    each "$(there unit_runs "$ZOO_UNIT")" "$ok"
    return
  fi
  ask "systemctl is-active --quiet $ZOO_UNIT" "$up"
  [ -z "$ok" ] || refuse "ZooKeeper runs, but serves nowhere at CLIENT_PORT ($CLIENT_PORT); wait for its quorum or correct site.sh, and run: $again"
}

check_coord_starts() { each "$as_coord coord check-config $COORD_FILE" "$up"; }

check() {
  local server
  if serves coord; then refuse "coord serves already"; fi
  each "grep -Eiq 'data.dir.*$COORD_DIR/?([^[:alnum:]/._-]|\$)' $COORD_FILE || { echo COORD_DIR in site.sh must be the data-dir of $COORD_FILE; exit 1; }" "$up"
  # A new volume belongs to root, and everybody may read it.
  each "mkdir -pm 700 $COORD_DIR && if ! $coord_files | grep -q .; then chown coord: $COORD_DIR/ && chmod 700 $COORD_DIR; fi" "$up"
  check_coord_starts
  for server in $up; do grep '^warning' "$tmp/$server.err" || true; done | sort -u >&2
  check_zookeeper_stops
  each "coord zookeeper import --check $ZOO_CFG --member-config $COORD_FILE$flags" "$up"
  show "$(first "$up")"
}

# prepare checks everything for a move to coord.
prepare() {
  local used
  if serves coord; then refuse "coord serves already"; fi
  ask "$coord_files | grep -q ." "$up"
  used=$ok
  if [ -n "$used" ]; then
    ask "[ -e $COORD_DIR/standby ] || [ -e $exported ]" "$up"
    [ -z "$ok" ] || refuse "$COORD_DIR has an earlier move on $used; to remove it: $0 back"
    serves zookeeper || refuse "$COORD_DIR isn't empty on $used; start coord if it has your data, or run: $0 back"
    refuse "$COORD_DIR isn't empty on $used; there, run systemctl disable --now coord, and move the files away; then run: $again"
  fi
  check
  each "rm -f $exported" "$up"
}

#### To coord

import() {
  each "coord zookeeper import $2 $ZOO_CFG $WORK/$now.backup$flags >/dev/null && $as_coord coord restore - --config $COORD_FILE <$WORK/$now.backup" "$1"
}

# follow starts the followers that don't run, as after a reboot.
follow() {
  each "systemctl is-active --quiet coord-follow ||
    systemd-run --quiet --collect --unit coord-follow -p Restart=on-abnormal coord zookeeper follow $ZOO_CFG $member" "$up"
}

# is_ready [FLAG...] asks each member: a majority is enough to open, but any other would leave its clients without a server.
is_ready() { each "coord zookeeper open --check $ZOO_CFG $member $digest $*" "$up"; }

standby() {
  ask "[ -e $COORD_DIR/standby ]" "$up"
  if [ -n "$ok" ] && serves zookeeper; then
    say "there is a standby already"
    check_standby
  else
    create_standby
  fi
  show "$(first "$up")"
  advise "the standby is ready; next: $0 cut-over"
}

create_standby() {
  prepare
  serves zookeeper || refuse "a standby needs a ZooKeeper that serves; start it, or run: $0 import"
  advise "ZooKeeper goes on serving; if the standby fails, repair the cause and run: $again" "retire '$up'"
  import "$(first "$ok")" --standby
  start coord "$up"
  follow
  is_ready --wait "$START_TIME"
}

# check_standby refuses unless ZooKeeper may be stopped.
check_standby() {
  ask "systemctl is-active --quiet coord" "$up"
  if [ -z "$ok" ]; then
    ask "[ -e $COORD_DIR/standby ]" "$up"
    [ -n "$ok" ] || refuse "there is no standby; next: $0 standby"
    failed=$up
  fi
  [ -z "$failed" ] || refuse "coord doesn't run on $failed; start it there, and run: $again; or to begin again: $0 back; $0 standby"
  check_coord_starts
  check_zookeeper_stops
  follow
  is_ready && return
  if grep -qs 'the standby has ended' "$tmp"/*.err; then refuse "the standby has ended; to begin again: $0 back; $0 standby"; fi
  refuse "repair that, and run: $again; or to begin again: $0 back; $0 standby"
}

cut_over() {
  if serves zookeeper; then
    check_standby
  elif serves coord; then # what remains is for the servers that were down
    each "$(there unit_is_alone "$ZOO_UNIT")" "$up"
    stop "$ZOO_UNIT" "$up"
    start_coord
    return
  elif [ "$step" = cut-over ]; then
    refuse "ZooKeeper doesn't serve; start it, or after a cut-over that was cut short, run: $0 open"
  else
    ask "[ -S $COORD_DIR/admin.sock ]" "$up"
    [ -n "$ok" ] || refuse "no member of coord runs; start a majority of them, and run: $again"
  fi
  open
}

# The leader stops last, because an election would end the standby. Nothing else depends on who leads.
open() {
  local followers server
  ask "coord zookeeper serves zookeeper $CLIENT_PORT | grep -qx follower" "$up"
  followers=$ok
  advise "stopping ZooKeeper; if the move ends here, start neither service by hand, but run: $0 open" open
  each "systemctl disable --quiet $ZOO_UNIT" "$up" || true
  each "systemctl stop --no-block $ZOO_UNIT" "$followers" || true
  each "systemctl stop --no-block $ZOO_UNIT" "$(except "$up" "$followers")" || true
  for server in $up; do
    each "coord zookeeper open --wait $STOP_TIME $member $digest" "$server" || true
    if [ $code = 0 ] || [ $code = 4 ]; then break; fi
  done
  case $code in
  0)
    show "$server"
    advise "coord has the data: start only coord from now on, or run: $0 back"
    confirm coord "$up" || return 1
    advise "coord serves${down:+; when $down is back, run: $0 open}"
    ;;
  4)
    advise "coord hasn't opened, so start ZooKeeper again, and run: $0 back"
    start "$ZOO_UNIT" "$up" || true
    flags='' again="$0 back"
    leave_coord && advise "coord hasn't opened, and ZooKeeper serves again; repair that, and run: $0 standby"
    return 1
    ;;
  *)
    advise "coord may have opened; once a majority of its members runs, run: $0 open; or run: $0 back"
    return 1
    ;;
  esac
}

# rehearse starts the members as a standby, and removes it. Only that shows the limits of the unit, and a firewall between members.
rehearse() {
  local server
  serves zookeeper || return 0
  server=$(first "$ok")
  ask "coord zookeeper import --standby $ZOO_CFG $WORK/$now.backup$flags" "$server"
  if [ -z "$ok" ]; then
    say "this ZooKeeper can't have a standby, so coord starts for the first time in the pause"
    return
  fi
  advise "ZooKeeper goes on serving; if the trial of coord fails, repair the cause and run: $again" "retire '$up'"
  each "$as_coord coord restore - --config $COORD_FILE <$WORK/$now.backup" "$server"
  start coord "$up"
  has_quorum "$START_TIME" || { say "the members must reach each other at the addresses of their option cluster"; return 1; }
  retire "$up"
}

plain_import() {
  prepare
  rehearse
  pause zookeeper "$ZOO_UNIT"
  undo+="; retire '$up'"
  newest "coord zookeeper extent zookeeper $ZOO_CFG"
  import "$chosen" ''
  start_coord
}

start_coord() {
  advise "coord has the data: start only coord from now on, or run: $0 back" start_coord
  start coord "$up" || true
  undo=''
  if confirm coord "$up"; then
    advise "coord serves${down:+; when $down is back, run: $0 open}"
    return
  fi
  [ -z "$ok" ] || return 1
  has_quorum 5s 2>/dev/null || true
  [ -z "$ok" ] || return 1
  say "coord has no majority after START_TIME ($START_TIME), so the clients go back"
  flags='' again="$0 back"
  leave_coord && advise "coord didn't serve, and ZooKeeper serves again; repair that, and run: $0 import"
  return 1
}

#### Back to ZooKeeper

# export_on SERVERS FLAG... copies the backup to these servers, and exports it there.
export_on() {
  local keep="mv $exported.new $exported"
  [ "$2" != --check ] || keep=:
  INPUT=$tmp/backup each "umask 077; trap 'rm -f $exported.new' EXIT; cat >$exported.new &&
    $as_zookeeper coord zookeeper export - $ZOO_CFG --replace$flags $2 <$exported.new && $keep" "$1"
}

# check_back SERVERS tries the way back, with a backup from one of these members.
check_back() {
  local server
  each "$(there unit_is_alone coord)" "$up"
  each "$(there unit_is_alone "$ZOO_UNIT") | grep LoadState && exit 1; $(there logins_are_readable "$ZOO_UNIT" "$ZOO_CFG" "$ZOO_USER")" "$up"
  ask "ls $COORD_DIR/wal-*" "$up"
  is_majority "$ok" || [ -n "$minority" ] ||
    refuse "$COORD_DIR has data only on: ${ok:-no server}; correct COORD_DIR in site.sh, or bring back a majority of the members, and run: $again"
  for server in $1; do
    download "coord backup - $member" "$server" || continue
    export_on "$up" --check
    show "$(first "$up")"
    return
  done
  refuse "no member gives a backup; to go back without the check, stop coord on all servers, and run: $0 back"
}

# working sets ok to the members that can give a backup.
working() { serves coord || has_quorum 2s 2>/dev/null || [ -n "$ok" ]; }

back() {
  if serves coord; then
    check_back "$ok"
  elif serves zookeeper; then
    ask "[ -e $exported ]" "$up"
    if [ -n "$ok" ]; then complete_back "$ok"; return; fi
    ask "$coord_files | grep -q ." "$up"
    if [ -z "$ok" ]; then advise "ZooKeeper serves, and coord has no data"; return; fi
  elif working; then
    check_back "$ok"
  fi
  leave_coord
}

# leave_coord gives ZooKeeper the data.
leave_coord() {
  ask "systemctl stop coord-follow" "$up"
  pause coord coord
  newest "$as_coord coord zookeeper extent coord $COORD_DIR" || return 1
  download "$as_coord coord backup --data-dir $COORD_DIR -" "$chosen" || return 1
  undo="ask 'rm -f $exported' '$up'; $undo"
  export_on "$up" --minority || true # a backup can't show that it is the newest, but newest has
  is_majority "$ok" || return 1
  show "$(first "$ok")" 2>&1 | grep -v '^saved ' || true # whose next step is the script's
  start_zookeeper "$ok"
}

# start_zookeeper SERVERS starts ZooKeeper on the servers that have got the data.
start_zookeeper() {
  local serving
  advise "ZooKeeper has the data: start only ZooKeeper from now on" "start_zookeeper '$1'"
  start "$ZOO_UNIT" "$1" || true
  confirm zookeeper "$1" || true
  serving=$ok undo=''
  advice="ZooKeeper has the data: start only ZooKeeper from now on; read its log, repair that, and run: $again"
  if [ -z "$serving" ]; then
    [ -z "$served" ] || abandon_zookeeper "$1"
    return 1
  fi
  advice="ZooKeeper serves on $serving; for the rest, repair that, and run: $again"
  retire "$up" || return 1
  [ "$serving" = "$up" ] || return 1
  advise "ZooKeeper serves${down:+; when $down is back, run: $again}"
}

# abandon_zookeeper SERVERS lets coord serve again. The check of the export fails wherever ZooKeeper runs, or has logged a write.
abandon_zookeeper() {
  say "ZooKeeper doesn't serve after START_TIME ($START_TIME); its log says why"
  undo="start '$ZOO_UNIT' '$1'"
  stop "$ZOO_UNIT" "$1" || true
  if export_on "$1" --check && each "rm -f $exported" "$1"; then undo="resume coord coord"; fi
}

# complete_back SERVERS does for the other servers what an earlier run has done for these.
complete_back() {
  local rest
  advice="ZooKeeper serves; repair that, and run: $again"
  serves zookeeper
  rest=$(except "$failed" "$1")
  retire "$up"
  if [ -n "$rest" ]; then
    download "cat $exported" "$(first "$1")"
    export_on "$rest" --minority
  fi
  start_zookeeper "$up"
}

case $step in
check | standby | import | cut-over | open | check-back | back) ;;
*) echo "usage: $0 check|standby|cut-over|open|import|check-back|back [FLAG...]" >&2 && exit 2 ;;
esac
tmp=$(mktemp -d)
trap finish EXIT
trap 'ending="was interrupted"; exit 1' INT TERM
trap 'ending="was interrupted"; exec >/dev/null 2>&1; exit 1' HUP PIPE # the terminal is gone, and a failed write mustn't end the clean-up

case $step in
check) reach all; check; advise "the check has passed; next: $0 standby" ;;
standby) reach all; standby ;;
import) reach all; plain_import ;;
cut-over | open) reach majority; cut_over ;;
check-back)
  reach majority
  working || refuse "no member of coord is part of a majority, so only $0 back itself can check"
  check_back "$ok"
  [ -z "$down" ] || refuse "$0 back would work on $up; to check $down too, bring it back or correct SERVERS, and run: $again"
  advise "the check has passed; to go back: $0 back"
  ;;
back) reach majority; back ;;
esac
