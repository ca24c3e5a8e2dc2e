# shellcheck shell=bash
# The steps of check-systemd, which runs this file in its container. Each step continues from the one before.
# Usage: bash systemd-steps.sh STEP
set -Eeuo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND" >&2; [ $BASH_SUBSHELL != 0 ] || journalctl -n 20 --no-pager -u "catena*" >&2' ERR
cd /test

readonly settings=/etc/catena/catena.yaml certs=/home/minio-user/.minio/certs
# shellcheck disable=SC2016 # a shell would expand this password, but systemd does not
readonly password='pa$word#1'
url=http://127.0.0.1:9000 keys=admin:$password

# The limit only ends a hang.
await() {
  local end=$((SECONDS + 180))
  until "$@" >/dev/null 2>&1; do
    [ "$(show NRestarts)" -lt 4 ] || { echo "the service keeps failing" >&2 && return 1; }
    [ $SECONDS -lt $end ] || { echo "gave up waiting for: $*" >&2 && return 1; }
    sleep 0.2
  done
}

# Usage: show PROPERTY [UNIT]
show() { systemctl show --value -p "$1" "${2:-catena}"; }

# Usage: is PROPERTY VALUE [UNIT]
is() { [ "$(show "$1" "${3:-catena}")" = "$2" ]; }

# Reports whether the last start of a unit has logged a text.
# Usage: logged TEXT [UNIT]
logged() { journalctl --sync && [[ $(journalctl -o cat "_SYSTEMD_INVOCATION_ID=$(show InvocationID "${2:-catena}")") == *"$1"* ]]; }

# Unlike the shell's !, this ends the step if the command succeeds.
not() { ! "$@"; }

is_ready() { curl -fs -o /dev/null --cacert cert/public.crt "$url/_health/ready"; }
has_settled() { is_ready || is ActiveState failed; }
ready() { await has_settled && is_ready; }

restart() {
  systemctl reset-failed
  systemctl restart catena
  ready
}

# Starts a unit, which must fail with a message, and which systemd must not retry.
# Usage: refused TEXT [UNIT]
refused() {
  local unit=${2:-catena}
  systemctl stop "$unit"
  systemctl reset-failed
  systemctl start "$unit"
  await is ActiveState failed "$unit"
  is NRestarts 0 "$unit"
  await logged "$1" "$unit"
}

# Usage: s3 PATH [OPTION...]
s3() {
  curl -fsS --cacert cert/public.crt --aws-sigv4 aws:amz:us-east-1:s3 --user "$keys" -H x-amz-content-sha256:UNSIGNED-PAYLOAD "$url/$1" "${@:2}"
}

# Stores a small and a large object, and compares all so far.
# Usage: store NAME
store() {
  local size
  [ -n "$(ls objects)" ] || s3 bucket -X PUT
  for size in 100 5000000; do
    head -c $size /dev/urandom >"objects/$1-$size"
    s3 "bucket/$1-$size" -T "objects/$1-$size"
  done
  compare
}

compare() {
  local file
  for file in objects/*; do
    s3 "bucket/${file#*/}" | cmp - "$file"
  done
}

# Usage: write_secret FILE <TEXT
write_secret() { install -m 600 /dev/stdin "$1"; }

# Installs this tree's package on a system that has never had Catena.
install_fresh() {
  dpkg --purge catena >/dev/null 2>&1
  rm -rf /var/lib/catena* /etc/catena /etc/systemd/system/catena.service.d /data/disk?/* objects/*
  systemctl reset-failed
  dpkg -i catena.deb >/dev/null
  is ActiveState inactive
}

step_booted() {
  timeout 180 sh -c 'until systemctl is-active -q multi-user.target 2>/dev/null; do sleep 0.2; done'
}

# Sets up the newest release as its manual did, with a drop-in for variables. MINIO_VOLUMES and MINIO_OPTS had no effect there.
step_install_release() {
  local i
  mkdir objects cert
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.2 \
    -keyout cert/private.key -out cert/public.crt 2>/dev/null
  for i in 1 2 3; do
    mkdir -p /data/disk$i
    echo "/disks/$i /data/disk$i none bind,nofail,x-systemd.before=catena.service" >>/etc/fstab
  done
  mount -a
  dpkg -i release.deb >/dev/null
  chown catena: /data/disk?
  sed -i 's|^dirs:.*|dirs: [/data/disk1, /data/disk2, /data/disk3]|' $settings
  write_secret /etc/catena/env <<END
MINIO_ROOT_USER=admin
MINIO_ROOT_PASSWORD="$password"
MINIO_VOLUMES=/srv/minio
MINIO_OPTS="--ftp=address=:8021"
END
  mkdir /etc/systemd/system/catena.service.d
  printf '[Service]\nEnvironmentFile=/etc/catena/env\n' >/etc/systemd/system/catena.service.d/env.conf
  systemctl daemon-reload
  systemctl enable -q --now catena
  ready
  store release
}

step_upgrade() {
  local pid
  pid=$(show MainPID)
  cp $settings before.yaml
  dpkg -i --force-confold catena.deb >/dev/null 2>&1
  cmp before.yaml $settings
  is MainPID "$pid"
  is NeedDaemonReload no
  store before-restart
  restart
  [ "/proc/$(show MainPID)/exe" -ef /usr/bin/catena ]
  await logged "MINIO_OPTS has no effect"
  catena status --config $settings --wait 3m &>/dev/null
  catena upgrade --config $settings
  store upgraded

  rm -r /etc/systemd/system/catena.service.d
  echo CATENA_S3=127.0.0.1:9000,127.0.0.3:9000 >>/etc/catena/env
  systemctl daemon-reload
  url=http://127.0.0.3:9000 restart
  systemctl reload catena
  compare
}

# Compares the server's view of the system with that of this shell.
step_sandbox() {
  local proc
  proc=/proc/$(show MainPID)
  field() { awk -v name="$2:" '$1 == name { print $2 }' "$1/status"; }
  mounted() { [[ ,$(findmnt -N "${proc#/proc/}" -n -o OPTIONS -M "$1" | tail -1), == *,$2,* ]]; }
  touch /home/marker /tmp/marker /dev/marker
  [ "$(field "$proc" Uid)" = "$(id -u catena)" ]
  [ "$(field "$proc" Umask)" = 0077 ]
  [ "$(field "$proc" NoNewPrivs)" = 1 ]
  [ "$(field "$proc" CapBnd)" = 0000000000000000 ]
  [ "$(field "$proc" Seccomp_filters)" -gt "$(field /proc/1 Seccomp_filters)" ]
  grep -Eq '^Max core file size +0 +0 ' "$proc/limits"
  mounted /usr ro
  mounted /etc ro
  mounted /proc hidepid=invisible
  [ ! -e "$proc/root/home/marker" ]
  [ ! -e "$proc/root/tmp/marker" ]
  [ ! -e "$proc/root/dev/marker" ]
  [ "$(readlink "$proc/ns/uts")" != "$(readlink /proc/1/ns/uts)" ]
  echo "seen only as added seccomp filters: SystemCall*, Restrict*, LockPersonality, MemoryDenyWriteExecute, ProtectClock"
  echo "not checked, because a container has its own limits: ProtectKernel*, ProtectControlGroups, RemoveIPC, LimitNOFILE"
}

# Usage: survive SIGNAL
survive() {
  local restarts
  restarts=$(show NRestarts)
  store "before-$1"
  kill "-$1" "$(show MainPID)"
  await is NRestarts $((restarts + 1))
  ready
  store "after-$1"
}

step_crash() { survive KILL; }

# Go ends a process after SIGQUIT as it does after a panic. By default that has the exit code of wrong settings.
step_panic() { survive QUIT; }

# Usage: check_boot NAME
check_boot() {
  local i
  ready
  is NRestarts 0
  for i in 1 2 3; do
    [[ $(show After) == *data-disk$i.mount* ]]
    [ -e /disks/$i/identity ]
  done
  store "$1"
}

# A container's journal does not survive a restart.
step_record_stops() {
  mkdir /run/systemd/system/catena.service.d
  # shellcheck disable=SC2016 # systemd sets the variables
  printf '[Service]\nExecStopPost=+/bin/sh -c "echo $SERVICE_RESULT $EXIT_STATUS >/test/stop"\n' >/run/systemd/system/catena.service.d/record.conf
  systemctl daemon-reload
}

step_after_reboot() {
  [ "$(<stop)" = "success 0" ]
  check_boot rebooted
}

step_after_system_crash() { check_boot crashed; }

# Wrong settings end the service, but it waits for what may come by itself.
step_wrong_settings() {
  echo "no-such-setting: 1" >>$settings
  refused no-such-setting
  cp before.yaml $settings
  umount /data/disk?
  systemctl start catena
  await is SubState auto-restart
  mount -a
  ready
  compare
}

# A purge keeps the data, but a new installation brings the package's settings back.
step_reinstall() {
  dpkg --purge catena >/dev/null 2>&1
  is ActiveState inactive
  not is_ready
  [ -z "$(find /usr /etc/systemd -name '*catena*')" ]
  dpkg -i catena.deb >/dev/null
  sed -i /^MINIO_VOLUMES=/d /etc/catena/env
  refused "this host has stores in /data/disk1"
  [ ! -e /var/lib/catena/data ]
  cp before.yaml $settings
  restart
  compare
}

name_minio_file() {
  install -D -m 644 -t /etc/systemd/system/catena.service.d /usr/share/catena/minio.conf
  systemctl daemon-reload
}

# The service ignores MinIO's file until the operator names it. Only a server that listens on all addresses answers at 127.0.0.2.
step_minio_file() {
  write_secret /etc/default/minio <<END
# Flags may have quotes of their own.
MINIO_OPTS="--console-address ':9001'"
MINIO_VOLUMES="/data/disk{1...3}"
MINIO_ROOT_USER=admin
MINIO_ROOT_PASSWORD="$password"
MINIO_UPDATE=off
MINIO_KMS_SECRET_KEY=main-key:$(openssl rand -base64 32)
END
  install_fresh
  restart
  not s3 "" 2>/dev/null
  url=http://127.0.0.2:9000
  not is_ready
  name_minio_file
  refused "which this service already has"

  install_fresh
  name_minio_file
  restart
  store volumes
  [ -e /data/disk3/identity ]
  [ ! -e /var/lib/catena/data ]
  curl -fs -o /dev/null http://127.0.0.2:9001/
  not logged "$password"
  [[ $(MINIO_CONFIG_ENV_FILE=/etc/default/minio catena status --verbose --wait 3m) == *"factor 3"* ]]

  mv /etc/default/minio{,.away}
  not systemctl restart catena 2>/dev/null
  mv /etc/default/minio{.away,}
}

# Follows docs/from-minio.md, from a real MinIO that finds its certificate in the home of its user.
step_migrate() {
  url=https://127.0.0.2:9000
  install_fresh
  useradd --system --create-home minio-user
  install -d -o minio-user /srv/minio
  install -D -m 600 -t $certs cert/*
  chown -R minio-user /home/minio-user
  sed -i 's|^MINIO_VOLUMES=.*|MINIO_VOLUMES=/srv/minio|' /etc/default/minio
  cat >/etc/systemd/system/minio.service <<'END'
[Service]
User=minio-user
EnvironmentFile=/etc/default/minio
ExecStart=/usr/local/bin/minio server $MINIO_OPTS $MINIO_VOLUMES
END
  name_minio_file
  systemctl start minio
  await s3 ""
  store minio

  refused "not serving without TLS"
  install -o catena -m 600 $certs/{public.crt,private.key} /etc/catena/
  printf 'tls-cert: /etc/catena/public.crt\ntls-key: /etc/catena/private.key\n' >>$settings
  printf 'CATENA_S3=127.0.0.2:9100\nCATENA_ADMIN=127.0.0.1:9101\nCATENA_CONSOLE_ADDRESS=127.0.0.1:9102\n' >/etc/catena/env
  systemctl start catena
  await logged "this is MinIO's data"
  [ "$(ls -A /srv/minio)" = $'.minio.sys\nbucket' ]

  sed -i 's|^dirs:.*|dirs: [/data/disk1, /data/disk2, /data/disk3]|' $settings
  systemctl enable -q catena
  url=https://127.0.0.2:9100 restart
  export MINIO_CONFIG_ENV_FILE=/etc/default/minio CATENA_CONFIG=$settings CATENA_ADMIN=127.0.0.1:9101 SSL_CERT_FILE=cert/public.crt
  export CATENA_SOURCE_ACCESS_KEY=admin CATENA_SOURCE_SECRET_KEY=$password
  catena migrate --from $url --source-dir /srv/minio >migrate.log 2>&1 || { cat migrate.log && false; }
  catena migrate finish >migrate.log 2>&1 || { cat migrate.log && false; }
  rm /etc/catena/env
  systemctl stop minio
  restart
  store migrated
  curl -fs -o /dev/null --cacert cert/public.crt https://127.0.0.2:9001/
}

step_minio_after_reboot() { url=https://127.0.0.2:9000 check_boot rebooted; }

step_minio_certs_dir() {
  url=https://127.0.0.2:9100
  cp before.yaml $settings
  echo 'MINIO_OPTS=--address :9100 --certs-dir /etc/minio/certs' >/etc/catena/env
  install -d -m 700 -o minio-user /etc/minio/certs
  install -m 640 -t /etc/minio/certs cert/*
  refused "not serving without TLS"
  chgrp -R catena /etc/minio/certs
  chmod g+rx /etc/minio/certs
  restart
  compare
}

# A gateway joins a server, with a token from its environment file.
step_roles() {
  install_fresh
  refused /etc/catena/server.yaml catena@server
  printf 'dirs: [/data/disk1, /data/disk2, /data/disk3]\nlisten: 127.0.0.1:9002\n' >/etc/catena/server.yaml
  printf 'CATENA_ACCESS_KEY=admin\nCATENA_SECRET_KEY="%s"\n' "$password" | write_secret /etc/catena/server.env
  systemctl start catena@server
  ready
  store server
  printf 'listen: 127.0.0.1:9022\nadmin: 127.0.0.1:9021\ns3: 127.0.0.1:9020\n' >/etc/catena/s3api.yaml
  echo "CATENA_JOIN=$(catena token create --dir /data/disk1 --roles s3api 2>/dev/null)@127.0.0.1" | write_secret /etc/catena/s3api.env
  systemctl start catena@s3api
  url=http://127.0.0.1:9020
  ready
  store gateway
  kill -KILL "$(show MainPID catena@s3api)"
  await is NRestarts 1 catena@s3api
  ready
  compare
  dpkg --remove catena >/dev/null
  is ActiveState inactive catena@server
  is ActiveState inactive catena@s3api
}

"step_$1"
