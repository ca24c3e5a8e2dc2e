# shellcheck shell=bash disable=SC2034
# What up, down and catena share. It must work with bash 3.2, which macOS has.

here=$(CDPATH='' cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd -P)

gateways="gateway1 gateway2"
masters="master1 master2 master3"
hosts="host1 host2 host3 host4"
processes="$gateways $masters $hosts"

say() { printf '%s\n' "$@" >&2; }

die() {
  say "$@"
  exit 1
}

# absolute prints a path without relative parts and without links to directories. The path need not exist.
absolute() {
  if [ -d "$1" ]; then
    (CDPATH='' cd -- "$1" && pwd -P)
  else
    printf '%s/%s\n' "$(absolute "$(dirname -- "$1")" | sed 's|^/$||')" "$(basename -- "$1")"
  fi
}

# shown prints a path as the user would type it.
shown() { printf '%q' "${1#"$(pwd -P)"/}"; }

dir=$(absolute "${CATENA_LOCAL_DIR:-$here/data}")
binary=$dir/catena
# This file has the first port. It also marks the directory as one that up has made.
port_file=$dir/first-port
port=$(cat "$port_file" 2>/dev/null || true)

# script prints the command line of one of these scripts.
script() {
  if [ "$dir" != "$here/data" ]; then
    printf 'CATENA_LOCAL_DIR=%s ' "$(shown "$dir")"
  fi
  shown "$here/$1"
}

# forget_settings keeps the user's variables for another server away from this cluster.
forget_settings() {
  local name
  for name in ${!CATENA_@}; do
    unset "$name"
  done
}

# Each process has ten ports. They end like a server's defaults: S3 in 0, admin in 1, and the cluster's port in 2.
s3_port() {
  local name next=$port
  for name in $processes; do
    [ "$name" = "$1" ] && break
    next=$((next + 10))
  done
  echo "$next"
}
admin_port() { echo $(($(s3_port "$1") + 1)); }
cluster_port() { echo $(($(s3_port "$1") + 2)); }

pid_of() { cat "$dir/$1.pid" 2>/dev/null; }

# is_running reports whether a process of this cluster runs. Another program may have got the id in a stale pid file, so
# the command line must name the process's own directory.
is_running() {
  local pid command
  pid=$(pid_of "$1") || return 1
  case $pid in '' | *[!0-9]*) return 1 ;; esac
  if [ -d /proc/self ]; then
    command=$(tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline") || return 1
    # A killed process loses its command line before its last thread closes the sockets.
    if [ -z "$command" ] && [ -n "$(find "/proc/$pid"/task/*/fd -type l 2>/dev/null)" ]; then return 0; fi
  else
    command=$(ps -ww -o command= -p "$pid") || return 1
  fi
  [[ $command == *" --state-dir $dir/$1/state "* ]]
}

# running prints those of the named processes that run.
running() {
  local name
  for name; do
    if is_running "$name"; then echo "$name"; fi
  done
}

signal() {
  local signal=$1 name
  shift
  for name in $(running "$@"); do
    kill "-$signal" "$(pid_of "$name")" 2>/dev/null || true # it may just have ended
  done
}

# ended_within waits for some seconds until the named processes have ended, and reports whether they have.
ended_within() {
  local end=$((SECONDS + $1))
  shift
  while [ -n "$(running "$@")" ]; do
    [ "$SECONDS" -lt "$end" ] || return 1
    sleep 0.1
  done
}

# stop ends the named processes and removes their pid files.
stop() {
  local name
  signal TERM "$@"
  signal CONT "$@" # a paused process would not see the signal
  if ! ended_within 60 "$@"; then
    say "Not stopped after a minute, so killing: $(running "$@" | xargs)"
    signal KILL "$@"
    ended_within 10 "$@" || die "Still running after kill -9: $(running "$@" | xargs). The disk of $(shown "$dir") may hang."
  fi
  for name; do
    rm -f "$dir/$name.pid"
  done
}

# ask runs a command of catena against the admin listener of a master or a gateway.
ask() {
  local name=$1 keys=$dir/$1/disk1
  shift
  [ -d "$keys" ] || keys=$dir/$name/state/gateway
  (
    eval "$("$binary" keys "$keys")"
    CATENA_ADMIN=127.0.0.1:$(admin_port "$name") exec "$binary" "$@"
  )
}
