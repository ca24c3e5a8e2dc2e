# /etc/catena/master.yaml, for catena@master. Each role has its own ports, so roles can share a host.
dirs: [/var/lib/catena-master/data]
listen: ":9002"
admin: 127.0.0.1:9001
# Every host gets this file and the same secret, from `openssl rand -hex 32`. Start them in any order.
peers: [h1, h2, h3]
join-secret-file: /etc/catena/join-secret
