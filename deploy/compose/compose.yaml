# A cluster of three hosts, each a container with three volumes. In this folder:
#
#   docker compose up -d
#   docker compose exec h1 /catena status --wait 5m
#   eval "$(docker compose exec -T h1 /catena keys /data/1)"
#   export AWS_DEFAULT_REGION=us-east-1 AWS_ENDPOINT_URL=http://127.0.0.1:9000    # or 9010, 9020
#   docker compose kill h2       # the others go on; `docker compose start h2` brings it back
#   docker compose down          # with --volumes, it also deletes the data
#
# All containers run on one machine, so they fail together. For real hosts, see docs/runbook.md.
x-container: &container
  build:
    context: ../..
    dockerfile: deploy/container/Dockerfile
  environment:
    CATENA_DIRS: /data/1,/data/2,/data/3
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  ulimits:
    nofile: 65536
  # Longer than --drain-timeout.
  stop_grace_period: 60s

# Hosts advertise their names, because a container may get another address when it starts.
services:
  h1:
    <<: *container
    command: [server, --host, h1, --advertise, h1, --listen, ":9002"]
    ports: ["127.0.0.1:9000:9000"]
    volumes: ["h1-disk1:/data/1", "h1-disk2:/data/2", "h1-disk3:/data/3", "h1-state:/state"]

  # Gets a token for the other hosts from the admin listener of h1, and ends. It must not wait until
  # h1 is healthy: after a restart, that needs the other hosts.
  token:
    <<: *container
    command: [token, create, --ttl, 10m, --wait, 2m, --out, /join/token]
    restart: "no"
    healthcheck: {disable: true}
    network_mode: service:h1
    depends_on: [h1]
    volumes: ["h1-disk1:/data/1:ro", "h1-disk2:/data/2:ro", "h1-disk3:/data/3:ro", "join:/join"]

  h2:
    <<: *container
    command: [server, --host, h2, --advertise, h2, --join, h1, --join-token-file, /join/token]
    depends_on:
      token: {condition: service_completed_successfully}
    ports: ["127.0.0.1:9010:9000"]
    volumes: ["h2-disk1:/data/1", "h2-disk2:/data/2", "h2-disk3:/data/3", "h2-state:/state", "join:/join:ro"]

  h3:
    <<: *container
    command: [server, --host, h3, --advertise, h3, --join, h1, --join-token-file, /join/token]
    depends_on:
      token: {condition: service_completed_successfully}
    ports: ["127.0.0.1:9020:9000"]
    volumes: ["h3-disk1:/data/1", "h3-disk2:/data/2", "h3-disk3:/data/3", "h3-state:/state", "join:/join:ro"]

volumes:
  join:
  h1-disk1:
  h1-disk2:
  h1-disk3:
  h1-state:
  h2-disk1:
  h2-disk2:
  h2-disk3:
  h2-state:
  h3-disk1:
  h3-disk2:
  h3-disk3:
  h3-state:
