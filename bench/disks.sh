# shellcheck shell=bash disable=SC2034,SC2154
# What the scripts share that run a server on four modelled hard disks. They set file_system, and may set disk_gib.

# shellcheck source=bench/sides.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/sides.sh"
disks=("$work"/d{1..4})
# shellcheck disable=SC2031 # only another function of sides.sh sets the port in a subshell
s3_address=127.0.0.1:$port admin_address=127.0.0.1:$((port + 1))
declare -A binaries=([catena]=$catena [before]=${BEFORE:-})
catenas="catena${BEFORE:+ before}"
# A script may put a command before the server, and add flags.
wrapper=() flags=() note=

each_disk() {
  local disk
  for disk in "$work"/d?; do
    if [ -d "$disk" ]; then "$root/bench/model/disk" "$1" "$disk"; fi
  done
}

# By default, ext4 would initialize its tables during the run.
declare -A mkfs=([xfs]="mkfs.xfs -q" [ext4]="mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0")

new_disk() { MKFS=${mkfs[$file_system]} "$root/bench/model/disk" up "$1" "${disk_gib:-40}"; }

new_disks() {
  local disk
  each_disk down
  rm -rf "$work/state"
  for disk in "${disks[@]}"; do new_disk "$disk"; done
}

# shellcheck disable=SC2317 # clean_up calls it
release() { each_disk down; }

# launch SIDE starts a side in its own directory of each disk. Only one runs at a time.
launch() {
  side=$1
  s3[$side]=$s3_address admin[$side]=$admin_address
  if [ "$side" = minio ]; then
    "${minio[@]}" server "$work/d{1...4}/minio" --certs-dir "$work/certs" --address "${s3[$side]}" >"$work/$side.log" 2>&1 &
    pids[$side]=$! keys[$side]=$peer_keys
    await_start "$side" curl -fs --noproxy '*' "http://${s3[$side]}/minio/health/cluster"
    return
  fi
  catena=${binaries[$side]}
  "${wrapper[@]}" "$catena" server "${disks[@]/%//$side}" --state-dir "$work/state/$side" --s3 "${s3[$side]}" --admin "${admin[$side]}" "${flags[@]}" \
    >"$work/$side.log" 2>&1 &
  pids[$side]=$!
  await_start "$side" "$catena" healthcheck --admin "${admin[$side]}"
  keys[$side]=$("$catena" keys "${disks[0]}/$side")
}

start() {
  launch "$1"
  [ "$side" = minio ] || await_start "$side" catena_on "$side" status --wait 1m
}

halt() {
  kill "${pids[$side]}"
  wait "${pids[$side]}" || true
}

# counts prints the seeks, flushes, busy seconds and accesses of all disks so far.
counts() { each_disk stats | jq -sr '[map(.seeks), map(.flushes), map(.busy_s), map(.reads + .writes + .flushes)] | map(add) | join(" ")'; }

status() { catena_on "$side" status --json | jq -r "$1"; }

# await_copies waits until no copy is left. It notes when the status expected that, at its first look after 5 s.
await_copies() {
  local began=$SECONDS left
  until [ "$(status '.chains_below_factor == 0 and .copies == null and (.plan | length) == 0')" = true ]; do
    if [ -z "$note" ] && [ $((SECONDS - began)) -ge 5 ]; then
      left=$(status '.copy_seconds_left // empty')
      note=${left:+"expected $((SECONDS - began + left)) s"}
    fi
    sleep 0.3
  done
}

# lose NUMBER takes the files of a disk away, and leaves the others cold.
lose() {
  halt
  rm -rf "$work/d$1/${side:?}"/* "$work/d$1/$side"/.[!.]*
  each_disk cold
}

repair() {
  launch "$side"
  await_copies
}

restart_cold() {
  halt
  each_disk cold
  start "$side"
}
