FROM debian:12
RUN apt-get update \
 && apt-get install -y --no-install-recommends rabbitmq-server amqp-tools \
 && rm -rf /var/lib/apt/lists/*
