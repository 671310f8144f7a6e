/* Prints the answer of a web server, which it finds by getaddrinfo(3). usage: musl-client HOST */
#include <err.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

int main(int count, char **words) {
  if (count != 2) errx(2, "usage: musl-client HOST");
  struct addrinfo *found;
  int error = getaddrinfo(words[1], "80", &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
  if (error) errx(1, "%s", gai_strerror(error));
  int fd = socket(found->ai_family, SOCK_STREAM, 0);
  if (connect(fd, found->ai_addr, found->ai_addrlen) < 0) err(1, "connect");
  dprintf(fd, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", words[1]);
  char block[1024];
  for (long size; (size = read(fd, block, sizeof block)) > 0;) fwrite(block, 1, size, stdout);
}
