# /etc/catena/server.yaml, for catena@server. `catena help --all server` explains all settings.
dirs: [/data/disk1, /data/disk2]
listen: ":9002"
s3: ":9000"
tls-cert: /etc/catena/s3.crt
tls-key: /etc/catena/s3.key
# Every host gets this file and the same secret, from `openssl rand -hex 32`. Start them in any order.
peers: [h1, h2, h3]
join-secret-file: /etc/catena/join-secret
