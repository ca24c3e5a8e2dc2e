#!/bin/sh
# Sets up events as the init container of a compose file does. It must work at each start, with each mc and each server.
# Usage: mc-events.sh URL ROOT_USER ROOT_PASSWORD WEBHOOK_URL
set -eux
exec 3>&1 >&2
fails() {
  code=0
  "$@" || code=$?
  test "$code" = 1
}

mc alias set s "$1" "$2" "$3"
mc mb --ignore-existing s/uploads
mc admin config set s notify_webhook:thumbs endpoint="$4/thumbs" auth_token="Basic dGh1bWJzOg==" queue_limit=100 comment="makes thumbnails"
mc admin config set s notify_webhook:spare endpoint="$4/spare"
mc admin service restart --json s
until mc admin info --json s | grep -q 'arn:minio:sqs::thumbs:webhook'; do sleep 1; done
mc admin config get s notify_webhook:thumbs | grep 'comment="makes thumbnails"'
fails mc admin config get s notify_webhook:absent
mc admin config reset s notify_webhook:spare
fails mc admin config reset s notify_webhook:absent

mc event add s/uploads arn:minio:sqs::thumbs:webhook --event put --prefix photos/ --suffix .jpg --ignore-existing
fails mc event add s/uploads arn:minio:sqs::thumbs:webhook --event put --prefix photos/ --suffix .jpg
fails mc event add s/uploads arn:minio:sqs::absent:webhook
mc event add s/uploads arn:minio:sqs::thumbs:webhook --event delete,get,ilm,replica,scanner --prefix tmp/
mc event ls s/uploads >&3
mc event rm s/uploads arn:minio:sqs::thumbs:webhook --event delete,get,ilm,replica,scanner --prefix tmp/
mc event ls --json s/uploads arn:minio:sqs::thumbs:webhook >&3

mc mb --ignore-existing s/other
mc event add s/other arn:minio:sqs::thumbs:webhook
mc event rm s/other arn:minio:sqs::thumbs:webhook
mc event add s/other arn:minio:sqs::thumbs:webhook
mc event rm s/other --force
mc event ls s/other >&3
