/*
 * Plays both the client and the server of a published port, in one thread. Between namespaces the kernel delivers a
 * packet during the call that sends it, so nothing waits, and nearly all instructions are the kernel's. A program for
 * Node.js would spend as many itself, and so hide the differences between two paths.
 *
 * usage: traffic CLIENT_NAMESPACE TASK_NAMESPACE ADDRESS PUBLISHED_PORT TARGET_PORT ROUNDS
 *
 * The namespaces are paths. Each round prints a line of JSON. With no rounds, it only checks that the port answers.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { STREAM_BYTES = 128 << 20, ROUND_TRIPS = 2000, CONNECTIONS = 500, WAIT_SECONDS = 3 };

static char block[128 << 10];
static struct sockaddr_in published;
static int listener;

static long check(long result, const char *call) {
  if (result < 0) err(1, "%s", call);
  return result;
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void enter(const char *namespace) {
  check(setns(check(open(namespace, O_RDONLY), namespace), CLONE_NEWNET), "setns");
}

static void turn_on(int fd, int level, int option) {
  check(setsockopt(fd, level, option, &(int){1}, sizeof(int)), "setsockopt");
}

/* Accepted sockets inherit the limits of their listener. */
static int limited_socket(void) {
  int fd = check(socket(AF_INET, SOCK_STREAM, 0), "socket");
  struct timeval limit = {WAIT_SECONDS, 0};
  check(setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit), "setsockopt");
  check(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit), "setsockopt");
  return fd;
}

struct connection {
  int client, server;
};

static struct connection open_connection(void) {
  int client = limited_socket();
  check(connect(client, (struct sockaddr *)&published, sizeof published), "connect");
  return (struct connection){client, check(accept(listener, NULL, NULL), "accept")};
}

/* The server closes first, as a web server does. */
static void close_connection(struct connection connection) {
  close(connection.server);
  if (check(recv(connection.client, block, 1, 0), "recv") != 0) errx(1, "more was received than sent");
  close(connection.client);
}

static void pass(int from, int to, long bytes) {
  for (long sent = 0, received = 0; received < bytes;) {
    long size = bytes - sent < (long)sizeof block ? bytes - sent : (long)sizeof block;
    long taken = size > 0 ? send(from, block, size, MSG_DONTWAIT) : 0;
    if (taken >= 0 || errno != EAGAIN) sent += check(taken, "send");
    long arrived = check(recv(to, block, sizeof block, 0), "recv");
    if (arrived == 0) errx(1, "the connection ended early");
    received += arrived;
  }
}

static struct connection open_without_delay(void) {
  struct connection connection = open_connection();
  turn_on(connection.client, IPPROTO_TCP, TCP_NODELAY);
  turn_on(connection.server, IPPROTO_TCP, TCP_NODELAY);
  return connection;
}

static double gigabits(int is_upload) {
  struct connection connection = open_without_delay();
  double start = now();
  if (is_upload) pass(connection.client, connection.server, STREAM_BYTES);
  else pass(connection.server, connection.client, STREAM_BYTES);
  double seconds = now() - start;
  close_connection(connection);
  return STREAM_BYTES * 8.0 / seconds / 1e9;
}

static double round_trips(void) {
  struct connection connection = open_without_delay();
  double start = now();
  for (int count = 0; count < ROUND_TRIPS; count++) {
    pass(connection.client, connection.server, 1);
    pass(connection.server, connection.client, 1);
  }
  double seconds = now() - start;
  close_connection(connection);
  return ROUND_TRIPS / seconds;
}

static double connections(void) {
  double start = now();
  for (int count = 0; count < CONNECTIONS; count++) close_connection(open_connection());
  return CONNECTIONS / (now() - start);
}

int main(int count, char **words) {
  if (count != 7) errx(2, "the arguments are two namespaces, an address, two ports and the number of rounds");
  published = (struct sockaddr_in){AF_INET, htons(atoi(words[4])), {inet_addr(words[3])}};
  struct sockaddr_in target = {AF_INET, htons(atoi(words[5])), {INADDR_ANY}};
  enter(words[2]);
  listener = limited_socket();
  turn_on(listener, SOL_SOCKET, SO_REUSEADDR);
  check(bind(listener, (struct sockaddr *)&target, sizeof target), "bind");
  check(listen(listener, SOMAXCONN), "listen");
  enter(words[1]);
  close_connection(open_connection());
  for (int round = atoi(words[6]); round > 0; round--) {
    printf("{\"upload\": %f, ", gigabits(1));
    printf("\"download\": %f, ", gigabits(0));
    printf("\"roundTrips\": %f, ", round_trips());
    printf("\"connections\": %f}\n", connections());
  }
}
