/*
 * Plays both the client and the server of a published port, in one thread. Between namespaces the kernel delivers a
 * packet during the call that sends it, so nothing waits, and nearly all instructions are the kernel's. A program for
 * Node.js would spend as many itself, and so hide the differences between two paths.
 *
 * usage: traffic ROUNDS LENGTH ADDRESS PORT TARGET_PORT CLIENT_NAMESPACE TASK_NAMESPACE...
 *
 * The namespaces are paths. LENGTH multiplies the work of a round, which is split evenly among as many connections as
 * there are tasks, so that round robin gives each task its share. Each round prints a line of JSON. With no rounds, it
 * only prints how many of the tasks answer.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { STREAM_BYTES = 24 << 20, ROUND_TRIPS = 300, CONNECTIONS = 120, WAIT_SECONDS = 3, MOST_TASKS = 8 };

static char block[128 << 10];
static struct sockaddr_in published;
static struct pollfd listeners[MOST_TASKS];
static int tasks;
static long length;

static long check(long result, const char *call) {
  if (result < 0) err(1, "%s", call);
  return result;
}

static double seconds_on(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static double now(void) {
  return seconds_on(CLOCK_MONOTONIC);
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
  int client, server, task;
};

static int called_task(void) {
  if (tasks == 1) return 0;
  if (check(poll(listeners, tasks, WAIT_SECONDS * 1000), "poll") == 0) errx(1, "no task has got the connection");
  int task = 0;
  while (!listeners[task].revents) task++;
  return task;
}

static struct connection open_connection(void) {
  int client = limited_socket();
  check(connect(client, (struct sockaddr *)&published, sizeof published), "connect");
  int task = called_task();
  return (struct connection){client, check(accept(listeners[task].fd, NULL, NULL), "accept"), task};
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

static void upload(struct connection connection) {
  pass(connection.client, connection.server, STREAM_BYTES * length / tasks);
}

static void download(struct connection connection) {
  pass(connection.server, connection.client, STREAM_BYTES * length / tasks);
}

static void round_trips(struct connection connection) {
  for (long count = ROUND_TRIPS * length / tasks; count > 0; count--) {
    pass(connection.client, connection.server, 1);
    pass(connection.server, connection.client, 1);
  }
}

static double seconds_of(void (*share)(struct connection)) {
  double seconds = 0;
  for (int count = 0; count < tasks; count++) {
    struct connection connection = open_without_delay();
    double start = now();
    share(connection);
    seconds += now() - start;
    close_connection(connection);
  }
  return seconds;
}

static double seconds_of_connections(void) {
  double start = now();
  for (long count = CONNECTIONS * length; count > 0; count--) close_connection(open_connection());
  return now() - start;
}

static int answering_tasks(void) {
  unsigned seen = 0;
  for (int count = 0; count < tasks; count++) {
    struct connection connection = open_connection();
    seen |= 1 << connection.task;
    close_connection(connection);
  }
  return __builtin_popcount(seen);
}

static void listen_in(const char *namespace, int port) {
  struct sockaddr_in target = {AF_INET, htons(port), {INADDR_ANY}};
  enter(namespace);
  int listener = limited_socket();
  turn_on(listener, SOL_SOCKET, SO_REUSEADDR);
  check(bind(listener, (struct sockaddr *)&target, sizeof target), "bind");
  check(listen(listener, SOMAXCONN), "listen");
  listeners[tasks++] = (struct pollfd){listener, POLLIN};
}

/* The scheduler may divide the time among sessions first. Where it refuses any of this, the figures are only noisier. */
static void take_precedence(void) {
  setpriority(PRIO_PROCESS, 0, -20);
  if (setsid() < 0) return;
  int group = open("/proc/self/autogroup", O_WRONLY);
  if (group >= 0) dprintf(group, "-20");
}

int main(int count, char **words) {
  if (count < 8 || count > 7 + MOST_TASKS) errx(2, "wrong number of arguments; see the usage in traffic.c");
  int rounds = atoi(words[1]);
  length = atoi(words[2]);
  published = (struct sockaddr_in){AF_INET, htons(atoi(words[4])), {inet_addr(words[3])}};
  for (int word = 7; word < count; word++) listen_in(words[word], atoi(words[5]));
  enter(words[6]);
  int answering = answering_tasks();
  if (rounds == 0) printf("%d\n", answering);
  else take_precedence();
  double gigabits = STREAM_BYTES * length * 8 / 1e9;
  for (; rounds > 0; rounds--) {
    printf("{\"upload\": %f, ", gigabits / seconds_of(upload));
    printf("\"download\": %f, ", gigabits / seconds_of(download));
    printf("\"roundTrips\": %f, ", ROUND_TRIPS * length / seconds_of(round_trips));
    double cpu_before = seconds_on(CLOCK_THREAD_CPUTIME_ID);
    double seconds = seconds_of_connections();
    double cpu_seconds = seconds_on(CLOCK_THREAD_CPUTIME_ID) - cpu_before;
    printf("\"connections\": %f, ", CONNECTIONS * length / seconds);
    printf("\"connectionsPerCpuSecond\": %f}\n", CONNECTIONS * length / cpu_seconds);
  }
}
