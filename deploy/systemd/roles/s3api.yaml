# /etc/catena/s3api.yaml, for catena@s3api. Each role has its own ports, so roles can share a host.
listen: ":9022"
admin: 127.0.0.1:9021
s3: ":9000"
tls-cert: /etc/catena/s3.crt
tls-key: /etc/catena/s3.key
# The token is from `catena token create --roles s3api`. The masters' peers and join-secret-file work too, but admit any role.
join: TOKEN@h1
