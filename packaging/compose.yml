# Three instances on one machine. After `make image`, in this folder:
#
#   (umask 077; echo "KEY=$(docker run --rm interlok-ha keygen)" >.env)
#   docker compose up -d
#   docker compose exec a /interlok-ha status
x-instance: &instance
  image: interlok-ha
  restart: unless-stopped
  environment:
    INTERLOK_HA_FAILOVER_CLUSTER: orders
    INTERLOK_HA_FAILOVER_KEY: ${KEY:?write KEY= and the output of interlok-ha keygen to .env}
    INTERLOK_HA_FAILOVER_PEERS: a;b;c
    INTERLOK_HA_FAILOVER_QUORUM: 2
    INTERLOK_HA_FAILOVER_DELAY: 200ms
    INTERLOK_HA_FAILOVER_CACHE_BIND: ":2711"

services:
  a: {<<: *instance, hostname: a, command: run --name a, volumes: ["a:/state"]}
  b: {<<: *instance, hostname: b, command: run --name b, volumes: ["b:/state"]}
  c: {<<: *instance, hostname: c, command: run --name c, volumes: ["c:/state"]}

volumes:
  a:
  b:
  c:
