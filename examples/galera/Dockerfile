FROM debian:12
RUN apt-get update \
 && apt-get install -y --no-install-recommends mariadb-server mariadb-backup galera-4 \
 && rm -rf /var/lib/apt/lists/* \
 && install -d -o mysql -g mysql /data /run/mysqld
COPY galera.cnf /etc/mysql/mariadb.conf.d/99-galera.cnf
COPY start.sh /start.sh
USER mysql
CMD ["bash", "/start.sh"]
