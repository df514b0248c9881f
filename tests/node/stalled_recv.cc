// Preloaded into a node: stalls it before each read from a socket, as a pause of its process or machine could.
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name,readability-identifier-naming)
extern "C" ssize_t recv(int socket, void* buffer, size_t size, int flags) {
  constexpr useconds_t kStallUs = 150'000;
  usleep(kStallUs);
  return syscall(SYS_recvfrom, socket, buffer, size, flags, nullptr, nullptr);
}
