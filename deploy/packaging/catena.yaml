# The settings of catena.service. `man catena-server` explains them all.

# One directory keeps one copy. Before the first start, name your disks. Four survive the loss of any two:
#   dirs: [/data/disk1, /data/disk2, /data/disk3, /data/disk4]
# They must belong to the user catena. Give each these options in /etc/fstab:
#   nofail,x-systemd.before=catena.service
dirs: [/var/lib/catena/data]

# Without these, only programs on this machine can connect.
# s3: ":9000"
# console-address: ":9090"
# tls-cert: /etc/catena/s3.crt
# tls-key: /etc/catena/s3.key

# Serve buckets as websites, at BUCKET.sites.example.net.
# website-address: ":8080"
# website-domain: sites.example.net

# Encrypt all new objects. Without a key file or Vault, the KMS root key is on the data disks.
# `openssl rand -base64 32` creates a key. The user catena must be able to read it. Keep a copy: no backup has it.
# encrypt-all: true
# kms-key-file: /etc/catena/root.key

# Buckets, users and keys to create at each start. See `man catena-apply`.
# provision: /etc/catena/provision.yaml
