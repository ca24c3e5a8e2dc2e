# /etc/catena/master.yaml, for catena@master. Each role has its own ports, so roles can share a host.
dirs: [/var/lib/catena-master/data]
listen: ":9002"
admin: 127.0.0.1:9001
# Every master but the first needs a token from `catena token create --roles master`:
# join: TOKEN@h1
