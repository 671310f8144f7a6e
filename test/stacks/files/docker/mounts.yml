# All that can be mounted.
version: "3.12"
services:
  mounts:
    image: nginx
    volumes:
      - /anonymous
      - data:/data
      - data:/read-only:ro
      - data:/no-copy:nocopy
      - data:/both:ro,nocopy
      - data:/z:z
      - named:/named
      - outside:/outside:rw
      - old:/old
      - driver:/driver
      - ./relative:/relative
      - ../above:/above:ro
      - .:/here
      - ~/home:/home
      - /absolute:/absolute:rslave
      - /trailing/:/trailing/
      - {type: volume, source: data, target: /long, read_only: true, volume: {nocopy: true}}
      - {type: volume, target: /long-anonymous}
      - {type: bind, source: ./relative, target: /long-bind, consistency: cached}
      - {type: bind, source: /absolute, target: /shared, bind: {propagation: rshared}}
      - {type: tmpfs, target: /tmpfs}
      - {type: tmpfs, target: /tmpfs-size, tmpfs: {size: 1048576}}
volumes:
  data:
  named: {name: "my-{{.Task.Slot}}"}
  outside: {external: true}
  old: {external: {name: older}}
  driver:
    driver: rexray
    driver_opts: {size: "10", type: gp2}
    labels: [a=b, c]
