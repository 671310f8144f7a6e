# Ports in every form.
version: "3.12"
services:
  ports:
    image: nginx
    ports:
      - 3000
      - "3001"
      - "8000:8000"
      - "9090-9091:8080-8081"
      - "6060:6060/udp"
      - "6060:6060"
      - "132:132/sctp"
      - "5000-5002"
      - 22:22
      - 3100-3102:90
      - "0:91"
      - ":92"
      - {target: 80}
      - {target: 81, published: 8181}
      - {target: 82, published: 8282, protocol: udp, mode: host}
