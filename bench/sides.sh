# shellcheck shell=bash disable=SC2034
# What the scripts of this folder share. A side is a named server or cluster. All sides are stopped and deleted when the script ends.

root=$(dirname -- "${BASH_SOURCE[0]}")/..
port=${CATENA_LOCAL_PORT:-19500}
catena=${CATENA_LOCAL_BINARY:-}
unset "${!CATENA_@}" # settings for another server

# For each side: its S3 and admin addresses, the admin addresses of its processes with stores, its process ids separated by
# commas, and the commands that export its keys.
declare -A s3 admin store_admins pids keys

work=$(mktemp -d "${TMPDIR:-/tmp}/catena-bench.XXXXXX")
# release runs after the processes have ended. A script that mounts something replaces it.
release() { :; }
clean_up() {
  local pid file
  trap '' HUP INT TERM
  for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
  wait
  release
  for file in "$work"/*/first-port; do
    if [ -e "$file" ]; then CATENA_LOCAL_DIR=${file%/*} "$root/deploy/local/down" >/dev/null; fi
  done
  rm -rf "$work"
}
trap clean_up EXIT
trap 'exit 1' HUP INT TERM

if [ -z "$catena" ]; then
  catena=$work/catena
  (cd "$root" && CGO_ENABLED=0 go build -o "$catena" ./cmd/catena)
fi

# start_cluster SIDE PORT [FLAG...] starts a cluster of deploy/local, which takes 90 ports.
start_cluster() {
  local side=$1 first=$2
  keys[$side]=$(CATENA_LOCAL_DIR=$work/$side CATENA_LOCAL_PORT=$first CATENA_LOCAL_BINARY=$catena CATENA_LOCAL_FLAGS=${*:3} \
    "$root/deploy/local/up" --env | grep ' AWS_')
  s3[$side]=127.0.0.1:$first admin[$side]=127.0.0.1:$((first + 1))
  pids[$side]=$(cat "$work/$side"/*.pid | paste -s -d , -)
  store_admins[$side]=$(
    # shellcheck source=deploy/local/common.sh
    CATENA_LOCAL_DIR=$work/$side . "$root/deploy/local/common.sh"
    for host in $hosts; do echo "127.0.0.1:$(admin_port "$host")"; done
  )
}

# start_process SIDE PORT DIRECTORIES [FLAG...] starts a single process, which takes two ports.
start_process() {
  local side=$1 dirs=() i
  for i in $(seq "$3"); do dirs+=("$work/$side/d$i"); done
  s3[$side]=127.0.0.1:$2 admin[$side]=127.0.0.1:$(($2 + 1))
  "$catena" server "${dirs[@]}" --state-dir "$work/$side/state" --s3 "${s3[$side]}" --admin "${admin[$side]}" "${@:4}" >"$work/$side.log" 2>&1 &
  pids[$side]=$! store_admins[$side]=${admin[$side]}
  await_start "$side" "$catena" healthcheck --admin "${admin[$side]}"
  keys[$side]=$("$catena" keys "${dirs[0]}")
}

# start_base_and_cluster starts the side "cluster" and a baseline, and sets $base to the baseline's name.
# The baseline is a single process, or a cluster of the binary $BEFORE.
start_base_and_cluster() {
  start_cluster cluster "$port"
  if [ -n "${BEFORE:-}" ]; then
    base=before
    catena=$BEFORE start_cluster before $((port + 100))
  else
    base=single
    start_process single $((port + 90)) 3
  fi
}

# await_start SIDE COMMAND... waits until a command succeeds. It ends the script if the process of the side does not start.
await_start() {
  local side=$1 deadline=$((SECONDS + ${start_seconds:-60}))
  until "${@:2}" >/dev/null 2>&1; do
    if ! kill -0 "${pids[$side]##*,}" 2>/dev/null || [ "$SECONDS" -ge "$deadline" ]; then
      echo "The $side process did not start. The end of its log:" >&2
      tail -n 8 "$work/$side.log" >&2
      exit 1
    fi
    sleep 0.2
  done
}

# minio runs the binary $MINIO with two parity shards. Without MINIO_CI_CD, it refuses directories on the root file system.
minio=(env MINIO_CI_CD=1 MINIO_STORAGE_CLASS_STANDARD=EC:2 MINIO_ROOT_USER=catena-bench MINIO_ROOT_PASSWORD=catena-bench-secret
  MINIO_BROWSER=off MINIO_UPDATE=off "${MINIO:-}")
peer_keys="export AWS_ACCESS_KEY_ID=catena-bench AWS_SECRET_ACCESS_KEY=catena-bench-secret"

# start_minio SIDE PORT DIRECTORIES starts a single MinIO, which takes one port. With one directory, it has no parity.
start_minio() {
  local side=$1 drives="$work/$1/d{1...$3}" parity=EC:2
  [ "$3" != 1 ] || drives=$work/$side/d1 parity=EC:0
  s3[$side]=127.0.0.1:$2 keys[$side]=$peer_keys
  "${minio[@]/=EC:2/=$parity}" server "$drives" --certs-dir "$work/$side/certs" --address "${s3[$side]}" >"$work/$side.log" 2>&1 &
  pids[$side]=$!
  await_start "$side" curl -fs --noproxy '*' "http://${s3[$side]}/minio/health/cluster"
}

# discard SIDE... kills sides that this shell has started, and deletes their data.
discard() {
  local side running
  for side; do
    IFS=, read -ra running <<<"${pids[$side]}"
    { kill -9 "${running[@]}" && wait "${running[@]}"; } 2>/dev/null || true
    rm -rf "${work:?}/$side"
    pids[$side]=
  done
}

# catena_on SIDE COMMAND... runs a command of catena with the keys and the admin address of a side.
catena_on() (
  eval "${keys[$1]}"
  CATENA_ADMIN=${admin[$1]:-} exec "$catena" "${@:2}"
)

# use SIDE makes a side the remote of that name for rclone, and the server for catena.
use() {
  local remote=RCLONE_CONFIG_${1^^}
  eval "${keys[$1]}"
  export "${remote}_TYPE=s3" "${remote}_PROVIDER=Minio" "${remote}_ENDPOINT=http://${s3[$1]}" CATENA_ADMIN=${admin[$1]:-} \
    "${remote}_ACCESS_KEY_ID=$AWS_ACCESS_KEY_ID" "${remote}_SECRET_ACCESS_KEY=$AWS_SECRET_ACCESS_KEY" RCLONE_CONFIG=/dev/null
}

# scrape SIDE prints the metrics of the processes with stores, each after the address of its process.
scrape() {
  local address
  for address in ${store_admins[$1]}; do curl -fsS --noproxy '*' "http://$address/metrics" | sed "s/^/$address /"; done
}

# alternate SIDE SIDE [FLAG...] runs catena bench against two sides.
alternate() (
  eval "${keys[$2]}"
  export CATENA_BENCH_AGAINST_ACCESS_KEY=$AWS_ACCESS_KEY_ID CATENA_BENCH_AGAINST_SECRET_KEY=$AWS_SECRET_ACCESS_KEY
  catena_on "$1" bench --endpoint "${s3[$1]}" --name "${s3[$1]}=$1" --server-pid "${pids[$1]}" \
    --against "${s3[$2]}" --name "${s3[$2]}=$2" --against-pid "${pids[$2]}" "${@:3}"
)
