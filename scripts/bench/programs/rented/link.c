// link DEVICE NANOSECONDS: returns each IPv4 packet of a TUN device after a delay, with its two addresses exchanged. So
// the other address of the device's network leads back to this machine. The checksums do not depend on the order of the
// addresses. Ends with its standard input.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { SECOND = 1000000000, IP_AT = sizeof(struct virtio_net_hdr), SOURCE_AT = IP_AT + 12, TARGET_AT = IP_AT + 16 };
enum { PACKETS_MAX = 1024 };

static struct packet {
  int64_t due;
  ssize_t length;
  unsigned char bytes[IP_AT + 65536];
} ring[PACKETS_MAX];
static uint64_t taken, returned;

static int64_t now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (int64_t)time.tv_sec * SECOND + time.tv_nsec;
}

static int attach(const char *name) {
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};
  strncpy(request.ifr_name, name, IFNAMSIZ - 1);
  int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0 || ioctl(device, TUNSETIFF, &request) < 0) err(1, "%s", name);
  // As with a network card, consecutive segments pass the kernel in one piece.
  if (ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) < 0) err(1, "offload");
  return device;
}

static void take(int device, int64_t delay) {
  while (taken - returned < PACKETS_MAX) {
    struct packet *packet = &ring[taken % PACKETS_MAX];
    packet->length = read(device, packet->bytes, sizeof packet->bytes);
    if (packet->length < 0) return;
    if (packet->bytes[IP_AT] >> 4 != 4) continue;
    unsigned char source[4];
    memcpy(source, packet->bytes + SOURCE_AT, 4);
    memcpy(packet->bytes + SOURCE_AT, packet->bytes + TARGET_AT, 4);
    memcpy(packet->bytes + TARGET_AT, source, 4);
    packet->due = now() + delay;
    taken++;
  }
}

int main(int count, char **words) {
  if (count != 3) errx(2, "takes a device and a delay in nanoseconds");
  int device = attach(words[1]);
  int64_t delay = atoll(words[2]);
  puts("ready");
  fflush(stdout);
  for (;;) {
    take(device, delay);
    struct packet *first = &ring[returned % PACKETS_MAX];
    int64_t left = returned < taken ? first->due - now() : SECOND;
    if (left <= 0) {
      if (write(device, first->bytes, first->length) < 0) err(1, "write");
      returned++;
      continue;
    }
    struct pollfd watched[] = {{STDIN_FILENO, POLLIN}, {device, taken - returned < PACKETS_MAX ? POLLIN : 0}};
    ppoll(watched, 2, &(struct timespec){left / SECOND, left % SECOND}, NULL);
    if (watched[0].revents) return 0;
  }
}
