FROM debian:12
RUN apt-get update \
 && apt-get install -y --no-install-recommends postgresql-15 patroni python3-etcd etcd-server etcd-client curl \
 && rm -rf /var/lib/apt/lists/* \
 && install -d -o postgres -g postgres -m 700 /data /run/postgresql
USER postgres
