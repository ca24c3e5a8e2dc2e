# shellcheck shell=bash
# What .ci/run and .ci/long share. Each defines a function step_NAME for each of its steps, and then calls main.

export CGO_ENABLED=0
unset CATENA # the rigs must not test a binary that the caller has left there

# With -trimpath, a clone at another path shares the build cache. The step vet makes the checks of `go test` redundant,
# and binaries link faster without debug information. The timeout only ends a hang.
# Usage: set_go_flags TIMEOUT [FLAG]...
set_go_flags() {
  GOFLAGS="$(go env GOFLAGS) -trimpath -buildvcs=false -vet=off -ldflags=-w -timeout=$*"
  export GOFLAGS
}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Builds the server once for all steps that start it. The rigs take it from the variable CATENA.
need_server() {
  export CATENA=$scratch/catena
  [ -e "$CATENA" ] || go build -o "$CATENA" ./cmd/catena
}

# Installs Debian's packages for the programs that are missing.
# Usage: need PROGRAM[:PACKAGE]...
need() {
  local program missing=()
  for program; do
    command -v "${program%:*}" >/dev/null || missing+=("${program#*:}")
  done
  if [ ${#missing[@]} -gt 0 ]; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "${missing[@]}"
  fi
}

# Is like need, for servers that work only from their installed paths. It keeps the installation from starting their services.
need_servers() (
  local policy=/usr/sbin/policy-rc.d
  hash "${@%:*}" 2>/dev/null && return
  if [ ! -e $policy ]; then
    trap 'rm $policy' EXIT
    printf '#!/bin/sh\nexit 101\n' >$policy && chmod +x $policy
  fi
  need "$@"
)

# Unpacks a package of Debian outside the repository, because installing it would start a service. It puts its programs on the PATH.
# Usage: need_deb PACKAGE [OTHER_PROGRAM]...
need_deb() {
  local dir=${XDG_CACHE_HOME:-$HOME/.cache}/catena-debs/$1
  PATH=$PATH:$dir/usr/bin:$dir/usr/sbin
  if ! hash "$@" 2>/dev/null; then
    mkdir -p "$dir"
    apt-get update -qq
    (cd "$dir" && apt-get download -qq "$1" && dpkg -x "$1"_*.deb . && rm "$1"_*.deb)
    hash "$@"
  fi
}

# Installs packages of conda-forge outside the repository, and puts their programs on the PATH.
# Usage: need_conda PACKAGE...
need_conda() {
  local package dir
  for package; do
    dir=$(conda_bin "$package")
    [ -d "$dir" ] || micromamba create -q -y -p "${dir%/bin}" -c conda-forge "$package"
    PATH=$PATH:$dir
  done
}

# Prints the directory with the programs that need_conda installs.
# Usage: conda_bin PACKAGE
conda_bin() { echo "${XDG_CACHE_HOME:-$HOME/.cache}/catena-conda/$1/bin"; }

# Installs a set of real clients, and runs tests with them. CATENA_CI_CACHE is their directory, outside the repository.
# Usage: with_clients SET COMMAND...
with_clients() {
  local dir=${CATENA_CI_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/catena-e2e}
  cmd/e2e/install.sh "$dir" "$1"
  CATENA_E2E="$dir" CATENA_E2E_REQUIRED=1 "${@:2}"
}

# Runs tests with the race detector.
#
# The timers of a synctest bubble share one race context, which crashes the race detector of Go 1.26 if two
# processors run them. So each package gets one processor. That tries fewer interleavings, but the detector
# tracks synchronization, so it needs no parallel accesses.
# Usage: detect_races [FLAG]... PACKAGE...
detect_races() {
  need gcc
  CGO_ENABLED=1 GOMAXPROCS=1 go test -p "$(getconf _NPROCESSORS_ONLN)" -race -short "$@"
}

# Runs cmd/torture in a mode with several hosts. It prints a skip if it cannot create namespaces.
torture_cluster() {
  if [ "$(id -u)" = 0 ]; then
    need ip:iproute2 iptables mkfs.ext4:e2fsprogs
  fi
  go run ./cmd/torture "$@"
}

# Runs cmd/powercut, or prints a skip.
powercut() {
  if [ "$(id -u)" != 0 ] || [ ! -e /dev/loop-control ]; then
    echo "SKIP power cuts: root and loop devices are required"
    return
  fi
  need mkfs.ext4:e2fsprogs
  go run ./cmd/powercut "$@"
}

# Runs the steps that the arguments name, or else all. The first failure ends the run.
# Usage: main "STEP..." [--list | STEP...]
main() {
  local all name begin
  read -ra all <<<"$1"
  shift
  if [ "${1:-}" = --list ]; then
    printf '%s\n' "${all[@]}"
    return
  fi
  [ $# -gt 0 ] || set -- "${all[@]}"
  for name; do
    if ! declare -F "step_$name" >/dev/null; then
      echo "no step \"$name\"; there are: ${all[*]}" >&2
      return 2
    fi
  done
  for name; do
    echo "=== $name"
    begin=$SECONDS
    "step_$name"
    echo "=== $name: $((SECONDS - begin)) s" | tee -a "$scratch/times"
  done
  printf '\n%s\n' "$(cat "$scratch/times")"
  echo "=== passed in $SECONDS s"
}
