# One Catena server: docker compose -f deploy/container/compose.yaml up -d --wait
# The keys are printed by: docker compose -f deploy/container/compose.yaml exec catena /catena keys /data/1
services:
  catena:
    build:
      context: ../..
      dockerfile: deploy/container/Dockerfile
    image: catena
    # Three disks keep three copies. For an erasure code, name a fourth here and in volumes before the first start.
    command: [server, /data/1, /data/2, /data/3]
    restart: unless-stopped
    environment:
      CATENA_CONSOLE_ADDRESS: ":9001"
    # S3 and the console. Remove 127.0.0.1 to serve other machines.
    ports: ["127.0.0.1:9000:9000", "127.0.0.1:9001:9001"]
    # Put each data directory on a disk of its own, for example /mnt/disk1:/data/1.
    # The directory must belong to user 65532. The server uses only those in command.
    volumes:
      - disk1:/data/1
      - disk2:/data/2
      - disk3:/data/3
      # The witness of which disks are up to date. Keep it a named volume, and off those disks.
      - state:/state
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # Longer than --drain-timeout.
    stop_grace_period: 60s
volumes:
  disk1:
  disk2:
  disk3:
  state:
