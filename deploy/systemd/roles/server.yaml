# /etc/catena/server.yaml, for catena@server. `catena server --help` explains all settings.
dirs: [/data/disk1, /data/disk2]
listen: ":9002"
s3: ":9000"
tls-cert: /etc/catena/s3.crt
tls-key: /etc/catena/s3.key
# Every host but the first needs a token from `catena token create`:
# join: TOKEN@h1
