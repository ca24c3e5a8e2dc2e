# /etc/catena/objectd.yaml, for catena@objectd. Each role has its own ports, so roles can share a host.
dirs: [/data/disk1, /data/disk2]
listen: ":9012"
admin: 127.0.0.1:9011
# The token is from `catena token create --roles objectd`. The masters' peers and join-secret-file work too, but admit any role.
join: TOKEN@h1
