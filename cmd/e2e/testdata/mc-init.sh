#!/bin/sh
# Sets up a store as the init containers of MinIO do. It writes its policies to the current directory.
# Usage: mc-init.sh URL ROOT_USER ROOT_PASSWORD
set -eux

mc alias set s "$1" "$2" "$3"
mc ready s
mc admin info s
for bucket in data public inbox; do
  mc mb --ignore-existing "s/$bucket"
done
mc anonymous set download s/public
mc anonymous set upload s/inbox
mc version enable s/data
mc ilm rule add s/data --noncurrent-expire-days 7
mc quota set s/data --size 1GiB
mc quota set s/inbox --size 1MiB
mc quota clear s/inbox

# Usage: policy NAME < STATEMENTS
policy() {
  printf '{"Version": "2012-10-17", "Statement": [%s]}' "$(cat)" >"$1.json"
  mc admin policy create s "$1" "$1.json"
}
policy app <<'END'
{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::data/*"]}
END
policy read <<'END'
{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::data/*"]}
END
policy keep <<'END'
{"Effect": "Deny", "Action": ["s3:DeleteObject", "s3:PutBucketPolicy"], "Resource": ["arn:aws:s3:::data/*"]}
END
policy home <<'END'
{"Effect": "Allow", "Action": "s3:*Object", "Resource": "arn:aws:s3:::data/${aws:username}/*"},
{"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::data", "Condition": {"StringLike": {"s3:prefix": "${aws:username}/*"}}}
END
policy helpdesk <<'END'
{"Effect": "Allow", "Action": ["admin:ListUsers", "admin:GetUser", "admin:EnableUser", "admin:GetBucketQuota"]}
END
policy no-policies <<'END'
{"Effect": "Deny", "Action": ["admin:CreatePolicy", "admin:ServerInfo", "admin:ListServiceAccounts"]}
END
mc admin policy create s unused read.json
mc admin policy remove s unused

# Usage: user NAME POLICY...
user() {
  name=$1
  shift
  mc admin user info s "$name" || mc admin user add s "$name" "$name-secret"
  mc admin policy attach s "$@" --user "$name"
}
for name in readonly writeonly readwrite diagnostics consoleAdmin app home helpdesk; do
  user "$name" "$name"
done
user keeper readwrite keep
user deputy consoleAdmin no-policies
user member read readwrite
mc admin policy detach s readwrite --user member
user former read
user disabled readwrite
user removed readwrite
user rotated readwrite
mc admin user add s rotated another-secret

mc admin group add s team member former removed
mc admin policy attach s app --group team
mc admin group remove s team former
mc admin group add s paused former
mc admin policy attach s readwrite --group paused
mc admin group disable s paused
mc admin group add s gone former
mc admin policy attach s readwrite --group gone
mc admin group remove s gone former
mc admin group remove s gone

# Usage: key USER ID FLAG...
key() {
  mc admin user svcacct info s "$2" || {
    owner=$1 id=$2
    shift 2
    mc admin user svcacct add s "$owner" --access-key "$id" --secret-key "$id-secret" "$@"
  }
}
key app key-full --name ci --description 'for builds'
key app key-narrow --policy read.json
key readonly key-wide --policy app.json
key "$2" key-of-root --policy read.json
key home key-home
key disabled key-of-disabled
key removed key-of-removed
for id in key-edited key-disabled key-removed; do
  key app "$id"
done
mc admin user svcacct edit s key-edited --policy read.json
mc admin user svcacct disable s key-disabled
mc admin user svcacct remove s key-removed
mc admin accesskey remove s key-expiring || true
mc admin accesskey create s member --access-key key-expiring --secret-key key-expiring-secret --expiry-duration 24h
mc admin accesskey disable s key-expiring
mc admin accesskey enable s key-expiring
mc admin user disable s disabled
mc admin user remove s removed
mc admin user disable s app
mc admin user enable s app

mc alias set app "$1" app app-secret
mc admin user svcacct info s key-own || mc admin accesskey create app --access-key key-own --secret-key key-own-secret
mc admin accesskey list app
