# Keys that the client of Debian 13 does not know.
version: "3.13"
services:
  web:
    image: nginx
    networks:
      alpha: {driver_opts: {com.example: "1"}}
    volumes:
      - {type: volume, source: data, target: /part, volume: {subpath: a/b}}
networks:
  alpha:
volumes:
  data:
