# Networks of every kind.
version: "3.12"
services:
  many:
    image: nginx
    networks:
      zeta:
      alpha: {aliases: [one, two]}
      outside:
      old:
  host:
    image: nginx
    networks: [hostnet]
  plain:
    image: nginx
networks:
  zeta: {name: a-zeta, labels: {a: b}, internal: true}
  alpha:
    driver: overlay
    ipam:
      driver: default
      config:
        - subnet: 10.77.0.0/24
        - subnet: fd77::/64
  outside: {external: true}
  old: {external: {name: older}}
  hostnet: {external: true, name: host}
  unused: {driver: overlay}
