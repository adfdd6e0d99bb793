#!/usr/bin/env bash
# Moves clients from ZooKeeper to coord, and back; see docs/zookeeper-move.md. site.sh has the settings.
#
# The script only starts and stops services, and carries data between servers. coord decides whether a service has stopped, whose
# files are the newest, and whether the new service serves. Before each step that changes which service may be started, the
# script says so. Its last line therefore holds however it ends.
set -euo pipefail
# shellcheck source=deploy/zookeeper/site.sh
. "$(dirname "$0")/site.sh"

as_coord="runuser -u coord --" as_zookeeper="runuser -u $ZOO_USER --" member="--endpoints unix:$COORD_DIR/admin.sock"
now=$(date +%Y%m%d-%H%M%S)-$$ tmp=$(mktemp -d) advice="nothing has changed" undo=: flags='' minority=''
for flag in "${@:2}"; do
  if [ "$flag" = --minority ]; then minority=$flag; else flags+=$(printf ' %q' "$flag"); fi
done

# advise TEXT [UNDO] sets what holds from now on, and the command that runs if the script fails.
advise() { advice=$1 undo=${2:-:} && echo "move.sh: $advice" >&2; }
finish() {
  local code=$?
  set +e
  if [ $code != 0 ]; then eval "$undo"; echo "move.sh has failed: $advice" >&2; fi
  rm -rf "$tmp"
}
trap finish EXIT
trap 'exit 1' INT TERM HUP

# each COMMAND [SERVER...] runs a command on these servers at once, with the file $INPUT as its input, and @SERVER@ as their name.
# It sets ok to those where the command has succeeded, and fails unless that is all of them.
each() {
  local servers=("${@:2}") pids=() server i
  for server in "${servers[@]}"; do
    on "$server" "${1//@SERVER@/$server}" <"${INPUT:-/dev/null}" &
    pids+=($!)
  done
  ok=()
  for i in "${!pids[@]}"; do
    if wait "${pids[i]}"; then ok+=("${servers[i]}"); fi
  done
  [ ${#ok[@]} = ${#servers[@]} ]
}
all() { each "$1" "${SERVERS[@]}"; }

# any COMMAND tries one server after the other, and sets chosen.
any() {
  for chosen in "${SERVERS[@]}"; do on "$chosen" "$1" </dev/null && return; done
  return 1
}

start() { each "systemctl enable --quiet --now $1" "${@:2}" || true; }

restart() {
  start "$1" "${@:3}"
  advice="nothing has moved; $2 must run again, and was started on: ${ok[*]:-no server}"
}

# stop UNIT NAME stops a service, and sets reached. If the script fails later, the service starts again where it ran.
stop() {
  all "systemctl is-active --quiet $1 || systemctl is-enabled --quiet $1" || true
  local ran=("${ok[@]}")
  if [ ${#ran[@]} != 0 ]; then
    advise "stopping $2; if the move ends here, $2 must run again" "restart $1 $2 ${ran[*]}"
  else
    advise "$2 was stopped before; if the move ends here, the last line of the earlier run still holds"
  fi
  all "systemctl disable --quiet --now $1" || true
  reached=("${ok[@]}")
}

# newest COMMAND sets chosen to the server whose files have every acknowledged write.
newest() {
  chosen=$({ each "$1 --name @SERVER@" "${reached[@]}" || true; } | coord zookeeper newest $minority)
  echo "$chosen has the newest files"
}

# confirm SERVICE fails unless the service serves on all servers.
confirm() {
  all "coord zookeeper serves $1 $CLIENT_PORT --wait $START_TIME >/dev/null" && return
  echo "$1 serves only on: ${ok[*]:-no server}" >&2
  return 1
}

zookeeper_serves() { any "coord zookeeper serves zookeeper $CLIENT_PORT >/dev/null"; }

check() {
  zookeeper_serves || chosen=${SERVERS[0]}
  on "$chosen" "coord zookeeper import --check $ZOO_CFG$flags"
}

prepare() {
  all "! ls -A $COORD_DIR 2>/dev/null | grep -q ." || { echo "$COORD_DIR must be empty everywhere; if it has a standby, run: $0 back" >&2 && false; }
  all "coord check-config $COORD_FILE >/dev/null && mkdir -pm 700 $WORK $COORD_DIR && chown coord: $COORD_DIR"
}

import() { on "$1" "coord zookeeper import $2 $ZOO_CFG $WORK/$now.backup$flags && $as_coord coord restore - --config $COORD_FILE <$WORK/$now.backup"; }

# retire SERVER... moves coord's data away, so that nobody starts it beside ZooKeeper.
retire() {
  each "systemctl stop coord-follow 2>/dev/null; systemctl disable --quiet --now coord && mkdir -pm 700 $WORK $WORK/$now.coord &&
    find $COORD_DIR -mindepth 1 -maxdepth 1 -exec mv -t $WORK/$now.coord {} +" "$@"
}

standby() {
  prepare
  zookeeper_serves
  advise "ZooKeeper goes on serving" "retire ${SERVERS[*]}"
  import "$chosen" --standby
  all "systemctl enable --quiet --now coord"
  all "systemctl stop coord-follow 2>/dev/null
    systemd-run --quiet --collect --unit coord-follow -p Restart=on-abnormal coord zookeeper follow $ZOO_CFG $member"
  # Each member is asked: a majority is enough to open, but one that can't join would leave its clients without a server.
  all "[ @SERVER@ = $chosen ] || exec >/dev/null
    coord zookeeper open --check --wait $START_TIME $member$(digest_flag)" ||
    { echo "after START_TIME ($START_TIME), the standby is ready only on: ${ok[*]:-no server}" >&2 && false; }
  advise "the standby is ready; next: $0 cut-over"
}

digest_flag() { [[ $flags != *--ignore-digest* ]] || echo " --ignore-digest"; }

# ready fails unless ZooKeeper may be stopped. The first member that knows decides.
ready() {
  local server code next="to begin again: $0 standby"
  for server in "${SERVERS[@]}"; do
    on "$server" "[ -S $COORD_DIR/admin.sock ] || { echo coord is not running on $server >&2; exit 1; }
      coord zookeeper open --check $member$(digest_flag)" </dev/null && return || code=$?
    if [ "$code" = 4 ]; then next="once the standby is ready: $0 cut-over; to remove it: $0 back" && break; fi
  done
  if zookeeper_serves 2>/dev/null; then advice="nothing has changed, and ZooKeeper serves; $next"; fi
  return 1
}

# The leader stops last, because an election would end the standby. Nothing else depends on who leads.
open() {
  all "coord zookeeper serves zookeeper $CLIENT_PORT 2>/dev/null | grep -qx follower" || true
  local followers=("${ok[@]}") server code=1
  advise "stopping ZooKeeper; if the move ends here, start neither service by hand, but run: $0 open"
  all "systemctl disable --quiet $ZOO_UNIT" || true
  each "systemctl stop --no-block $ZOO_UNIT" "${followers[@]}" || true
  all "systemctl stop --no-block $ZOO_UNIT" || true
  for server in "${ok[@]}"; do
    on "$server" "coord zookeeper open --wait $STOP_TIME $member$(digest_flag)" && code=0 || code=$?
    if [ $code = 0 ] || [ $code = 4 ]; then break; fi
  done
  if [ $code = 4 ]; then
    advise "coord hasn't opened, so ZooKeeper must run again"
    start "$ZOO_UNIT" "${SERVERS[@]}"
    flags=''
    back # which removes the standby
    advise "ZooKeeper serves; next: $0 standby"
    exit 1
  fi
  [ $code = 0 ] || { advise "coord may have opened; once a majority of its members runs, run: $0 open; or run: $0 back" && false; }
  arrive
}

arrive() {
  advise "coord has the data: start only coord from now on, or run: $0 back"
  "$@"
  confirm coord
  advise "coord serves"
}

plain_import() {
  prepare
  check
  stop "$ZOO_UNIT" ZooKeeper
  undo+="; retire ${SERVERS[*]}"
  newest "coord zookeeper extent zookeeper $ZOO_CFG"
  import "$chosen" ""
  arrive start coord "${reached[@]}"
}

# export_on FLAG SERVER... exports the backup on these servers, and shows the reports of the chosen one and of failures.
export_on() {
  INPUT=$tmp/backup each "report=\$($as_zookeeper coord zookeeper export - $ZOO_CFG --replace$flags $1 2>&1) || { echo \"@SERVER@: \$report\" >&2; exit 1; }
    [ @SERVER@ != $chosen ] || echo \"\$report\"" "${@:2}"
}

download() {
  for chosen in "${SERVERS[@]}"; do
    on "$chosen" "coord backup - $member" </dev/null >"$tmp/backup" 2>"$tmp/why" && return
    echo "$chosen has no backup for the check: $(sed -n '2{p;q};$p' "$tmp/why")" >&2
  done
  return 1
}

back() {
  if download; then export_on --check "$chosen"; fi # without a majority, only the export itself can check
  all "systemctl stop coord-follow 2>/dev/null" || true
  stop coord coord
  newest "$as_coord coord zookeeper extent coord $COORD_DIR"
  on "$chosen" "$as_coord coord backup --data-dir $COORD_DIR -" >"$tmp/backup"
  export_on "" "${reached[@]}"
  advise "ZooKeeper has the data: start only ZooKeeper from now on"
  start "$ZOO_UNIT" "${reached[@]}"
  local code=0
  confirm zookeeper || code=1
  if [ ${#ok[@]} != 0 ]; then retire "${reached[@]}"; fi
  [ $code = 0 ]
  advise "ZooKeeper serves"
}

case ${1:-} in
check) check ;;
standby) standby ;;
cut-over) ready; open ;;
open) if zookeeper_serves 2>/dev/null; then ready; fi; open ;;
import) plain_import ;;
check-back) download; export_on --check "$chosen" ;;
back) back ;;
*) echo "usage: $0 check|standby|cut-over|open|import|check-back|back [FLAG...]" >&2 && exit 2 ;;
esac
