// Makes the calls that the clock library replaces, each in a process of its own, and prints what they return.
// program_time_test.py compares the output under the simulator with that of the real C library.
//
// usage: libc_calls UNIT_MS
// A line is "NAME: RESULT|LATENESS". The result does not depend on the unit or on the machine's load.
#include <fcntl.h>
#include <linux/futex.h>
#include <mqueue.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/sem.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/times.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <threads.h>
#include <unistd.h>
#include <utime.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <cwchar>
#include <initializer_list>

namespace {

constexpr long kSecond = 1'000'000'000;
constexpr long kTick = 50'000'000;  // coarse clocks and socket timeouts are within this
long unit;
const char* variant = "";

long Ns(timespec time) { return time.tv_sec * kSecond + time.tv_nsec; }
timespec Spec(long ns) { return {ns / kSecond, ns % kSecond}; }
timeval Val(long ns) { return {ns / kSecond, ns % kSecond / 1'000}; }
long Now(clockid_t clock = CLOCK_MONOTONIC) {
  timespec now = {};
  clock_gettime(clock, &now);
  return Ns(now);
}
// The address of a temporary, for the call that it is passed to.
template <class T>
T* Ptr(T&& value) {
  return &value;
}
int Sleep(long ns) { return nanosleep(Ptr(Spec(ns)), nullptr); }

// `call` takes at least `ns`.
template <class Call>
void Report(const char* name, long ns, Call call) {
  if (fork() != 0) return;
  const long before = Now();
  const long result = call();
  const char* const error = result == -1 ? strerrorname_np(errno) : "";
  const long late = Now() - before - ns;
  dprintf(1, "%s%s: %ld %s%s|%ld\n", name, variant, result, error, late < 0 ? " EARLY" : "", late);
  _exit(0);
}
#define CALL(ns, ...) Report(#__VA_ARGS__, ns, [&] { return __VA_ARGS__; })
#define HOLDS(condition) ((condition) ? 0 : dprintf(1, "line %d: WRONG|0\n", __LINE__))

pthread_t EndlessThread() {
  pthread_t thread = {};
  pthread_create(
      &thread, nullptr,
      [](void*) -> void* {
        for (;;) pause();
      },
      nullptr);
  return thread;
}

sigset_t BlockAlarm() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGALRM);
  sigprocmask(SIG_BLOCK, &set, nullptr);
  return set;
}

mqd_t Queue(bool is_full) {
  char name[32];
  std::snprintf(name, sizeof(name), "/libc-calls-%d", getpid());
  const mqd_t queue = mq_open(name, O_CREAT | O_RDWR, 0600, Ptr(mq_attr{0, 1, 1, 0, {}}));
  mq_unlink(name);
  if (is_full) mq_send(queue, "x", 1, 0);
  return queue;
}

// Nothing ends them but their timeout, which is malformed if `ns` is negative.
void Waits(const char* name, long ns) {
  variant = name;
  const timespec span = ns < 0 ? timespec{0, kSecond} : Spec(ns);
  const auto at = [&](clockid_t clock) { return ns < 0 ? span : Spec(Now(clock) + ns); };
  const clockid_t wall = CLOCK_REALTIME, mono = CLOCK_MONOTONIC;
  pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
  pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
  pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
  sem_t semaphore;
  mtx_t mtx;
  cnd_t cnd;
  epoll_event event;
  int word = 0;
  sem_init(&semaphore, 0, 0);
  mtx_init(&mtx, mtx_timed);
  cnd_init(&cnd);
  pthread_mutex_lock(&mutex);
  pthread_rwlock_wrlock(&lock);
  mtx_lock(&mtx);
  CALL(ns, nanosleep(&span, nullptr));
  CALL(ns, thrd_sleep(&span, nullptr));
  CALL(ns, syscall(SYS_nanosleep, &span, nullptr));
  CALL(ns, clock_nanosleep(CLOCK_BOOTTIME, 0, &span, nullptr));
  CALL(0, clock_nanosleep(CLOCK_MONOTONIC_RAW, 0, &span, nullptr));
  CALL(ns, clock_nanosleep(wall, TIMER_ABSTIME, Ptr(at(wall)), nullptr));
  CALL(ns, clock_nanosleep(mono, TIMER_ABSTIME, Ptr(at(mono)), nullptr));
  CALL(ns, ppoll(nullptr, 0, &span, nullptr));
  CALL(ns, pselect(0, nullptr, nullptr, nullptr, &span, nullptr));
  CALL(ns, epoll_pwait2(epoll_create1(0), &event, 1, &span, nullptr));
  CALL(ns, pthread_cond_timedwait(&condition, &mutex, Ptr(at(wall))));
  CALL(ns, pthread_cond_clockwait(&condition, &mutex, mono, Ptr(at(mono))));
  CALL(ns, pthread_mutex_timedlock(&mutex, Ptr(at(wall))));
  CALL(ns, pthread_mutex_clocklock(&mutex, mono, Ptr(at(mono))));
  CALL(ns, pthread_rwlock_timedrdlock(&lock, Ptr(at(wall))));
  CALL(ns, pthread_rwlock_timedwrlock(&lock, Ptr(at(wall))));
  CALL(ns, pthread_rwlock_clockrdlock(&lock, mono, Ptr(at(mono))));
  CALL(ns, pthread_rwlock_clockwrlock(&lock, mono, Ptr(at(mono))));
  CALL(ns, cnd_timedwait(&cnd, &mtx, Ptr(at(wall))));
  CALL(ns, mtx_timedlock(&mtx, Ptr(at(wall))));
  CALL(ns, sem_timedwait(&semaphore, Ptr(at(wall))));
  CALL(ns, sem_clockwait(&semaphore, mono, Ptr(at(mono))));
  CALL(ns, sigtimedwait(Ptr(BlockAlarm()), nullptr, &span));
  CALL(ns, syscall(SYS_futex, &word, FUTEX_WAIT, 0, &span));
  CALL(ns, syscall(SYS_futex, &word, FUTEX_WAIT_BITSET, 0, Ptr(at(mono)), nullptr, -1));
  CALL(ns, mq_timedreceive(Queue(false), Ptr('x'), 1, nullptr, Ptr(at(wall))));
  CALL(ns, mq_timedsend(Queue(true), "x", 1, 0, Ptr(at(wall))));
  Report("semtimedop", ns, [&] {
    const int set = semget(IPC_PRIVATE, 1, 0600);
    const int result = semtimedop(set, Ptr(sembuf{0, -1, 0}), 1, &span);
    semctl(set, 0, IPC_RMID);
    return result;
  });
  if (ns < 0) return;
  CALL(ns, pthread_timedjoin_np(EndlessThread(), nullptr, Ptr(at(wall))));
  CALL(ns, pthread_clockjoin_np(EndlessThread(), nullptr, mono, Ptr(at(mono))));
  CALL(ns, usleep(static_cast<useconds_t>(ns / 1'000)));
  CALL(ns, poll(nullptr, 0, static_cast<int>(ns / 1'000'000)));
  CALL(ns, epoll_wait(epoll_create1(0), &event, 1, static_cast<int>(ns / 1'000'000)));
  CALL(ns, select(0, nullptr, nullptr, nullptr, Ptr(Val(ns))));
}

void Sockets() {
  char byte = 0;
  iovec part{&byte, 1};
  msghdr message = {};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  int pair[2];
  socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
  const int fd = pair[0], listener = socket(AF_UNIX, SOCK_STREAM, 0);
  HOLDS(bind(listener, Ptr(sockaddr{AF_UNIX, {}}), sizeof(sa_family_t)) == 0 &&
        listen(listener, 1) == 0);
  while (send(fd, &byte, 1, MSG_DONTWAIT) > 0) {
  }
  for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO}) {
    for (const int one : {fd, listener})
      setsockopt(one, SOL_SOCKET, option, Ptr(Val(unit)), sizeof(timeval));
  }
  CALL(unit - kTick, read(fd, &byte, 1));
  CALL(unit - kTick, readv(fd, &part, 1));
  CALL(unit - kTick, recv(fd, &byte, 1, 0));
  CALL(unit - kTick, recvmsg(fd, &message, 0));
  CALL(unit - kTick, write(fd, &byte, 1));
  CALL(unit - kTick, writev(fd, &part, 1));
  CALL(unit - kTick, send(fd, &byte, 1, 0));
  CALL(unit - kTick, sendmsg(fd, &message, 0));
  CALL(unit - kTick, accept(listener, nullptr, nullptr));
  CALL(0, recv(fd, &byte, 1, MSG_DONTWAIT));
  CALL(unit - kTick, recvmmsg(fd, Ptr(mmsghdr{message, 0}), 1, 0, nullptr));
  CALL(unit - kTick, sendmmsg(fd, Ptr(mmsghdr{message, 0}), 1, 0));
  FILE* const in = fdopen(fd, "r");
  FILE* const out = fdopen(fd, "w");
  CALL(unit - kTick, std::fgetc(in));
  CALL(unit - kTick, std::fread(&byte, 1, 1, in) == 0 && std::ferror(in) != 0);
  CALL(unit - kTick, std::fgetwc(in) == WEOF);
  CALL(unit - kTick, (dup2(fd, 0), std::getchar()));
  CALL(unit - kTick, (std::fputc('x', out), std::fflush(out)));
  CALL(unit - kTick, dprintf(fd, "x"));
}

// Every signal is the program's own.
void Signals() {
  for (const int number : {SIGURG, SIGRTMIN, SIGRTMAX}) {
    Report("a blocked signal reaches its descriptor", unit, [number] {
      sigset_t set;
      sigemptyset(&set);
      sigaddset(&set, number);
      sigprocmask(SIG_BLOCK, &set, nullptr);
      if (const pid_t parent = getpid(); fork() == 0) _exit((Sleep(unit), kill(parent, number)));
      return poll(Ptr(pollfd{signalfd(-1, &set, 0), POLLIN, 0}), 1, 1'000'000);
    });
  }
  Report("all signals are reset during a sleep", 2 * unit, [] {
    pthread_t thread = {};
    pthread_create(
        &thread, nullptr, [](void*) -> void* { return Sleep(2 * unit), nullptr; }, nullptr);
    Sleep(unit);
    for (int number = 1; number < NSIG; ++number) signal(number, SIG_DFL);
    return pthread_join(thread, nullptr);
  });
}

timer_t Timer(clockid_t clock = CLOCK_MONOTONIC) {
  timer_t timer = {};
  timer_create(clock, nullptr, &timer);
  return timer;
}

long Expirations(int fd) {
  long count = 0;
  return read(fd, &count, sizeof(count)) < 0 ? -1 : count;
}

void Timers() {
  const itimerspec periodic{Spec(unit), Spec(unit)}, malformed{{}, {0, kSecond}};
  const auto descriptor = [](itimerspec setting, int flags = 0) {
    const int fd = timerfd_create(CLOCK_MONOTONIC, 0);
    return timerfd_settime(fd, flags, &setting, nullptr) == 0 ? fd : -1;
  };
  CALL(unit, Expirations(descriptor({{}, Spec(unit)})));
  CALL(unit, Expirations(descriptor({{}, Spec(Now() + unit)}, TFD_TIMER_ABSTIME)));
  CALL(0, Expirations(descriptor({{}, {0, 1}}, TFD_TIMER_ABSTIME)));
  CALL(0, descriptor(malformed));
  CALL(0, timerfd_settime(1, 0, &periodic, nullptr));
  CALL(0, timer_settime(Timer(), 0, &malformed, nullptr));
  CALL(0, setitimer(ITIMER_REAL, Ptr(itimerval{{}, {0, 1'000'000}}), nullptr));
  Report("timerfd counts", 4 * unit, [&] {
    const long start = Now() - 2 * unit;
    const int fd = descriptor({Spec(unit), Spec(start + unit)}, TFD_TIMER_ABSTIME);
    Sleep(3 * unit);
    const long first = Expirations(fd), both = first + Expirations(fd);
    return HOLDS(first >= 5 && both > first && both <= (Now() - start) / unit);
  });
  Report("timer_getoverrun", 3 * unit, [&] {
    const long start = Now();
    const sigset_t set = BlockAlarm();
    timer_t timer = Timer();
    timer_settime(timer, 0, &periodic, nullptr);
    Sleep(3 * unit);
    const int signal = sigwaitinfo(&set, nullptr), overruns = timer_getoverrun(timer);
    return HOLDS(signal == SIGALRM && overruns >= 2 && overruns < (Now() - start) / unit);
  });
  Report("time left", unit, [&] {
    const long start = Now(), whole = 1'000 * kSecond;
    itimerspec setting{Spec(unit), Spec(whole)};
    itimerval coarse{Val(unit), Val(whole)};
    const auto is_left = [&](long ns) {
      return ns <= whole - unit && ns + 1'000 >= whole - (Now() - start);
    };
    timer_t timer = Timer(), cpu = Timer(CLOCK_PROCESS_CPUTIME_ID);
    const int fd = descriptor(setting);
    timer_settime(timer, 0, &setting, nullptr);
    timer_settime(cpu, 0, &setting, nullptr);
    setitimer(ITIMER_REAL, &coarse, nullptr);
    Sleep(unit);
    HOLDS(timerfd_gettime(fd, &setting) == 0 && is_left(Ns(setting.it_value)) &&
          Ns(setting.it_interval) == unit);
    HOLDS(timer_gettime(timer, &setting) == 0 && is_left(Ns(setting.it_value)));
    HOLDS(timer_settime(timer, 0, Ptr(itimerspec{}), &setting) == 0 &&
          is_left(Ns(setting.it_value)));
    HOLDS(timer_gettime(timer, &setting) == 0 && Ns(setting.it_value) == 0);
    HOLDS(timer_gettime(cpu, &setting) == 0 && Ns(setting.it_value) > whole - kSecond);
    HOLDS(getitimer(ITIMER_REAL, &coarse) == 0 &&
          is_left(Ns({coarse.it_value.tv_sec, coarse.it_value.tv_usec * 1'000})));
    HOLDS(alarm(0) > 900);
    return alarm(0);
  });
  CALL(1'000'000, (BlockAlarm(), ualarm(1'000, 0), sigwaitinfo(Ptr(BlockAlarm()), nullptr)));
  Report("a signal interrupts a sleep", unit, [] {
    signal(SIGALRM, [](int) {});
    setitimer(ITIMER_REAL, Ptr(itimerval{Val(unit), Val(unit)}), nullptr);
    timespec left = {1'000, 0};
    const int result = nanosleep(&left, &left);
    BlockAlarm();
    HOLDS(left.tv_sec > 900);
    return result;
  });
  Report("an alarm outlasts exec but not fork", unit, [] {
    alarm(1'000);
    if (fork() == 0) {
      HOLDS(alarm(0) == 0);
      setitimer(ITIMER_REAL, Ptr(itimerval{{}, Val(unit)}), nullptr);
      _exit(execlp("sleep", "sleep", "100", nullptr));
    }
    int status = 0;
    wait(&status);
    return status;
  });
}

void Clocks() {
  Report("clocks", unit, [] {
    const clock_t ticks = times(Ptr(tms{}));
    const long before = Now(CLOCK_REALTIME);
    Sleep(unit);
    timeval coarse = {};
    timespec precise = {};
    gettimeofday(&coarse, nullptr);
    timespec_get(&precise, TIME_UTC);
    HOLDS(Ns(precise) >= before + unit && coarse.tv_sec >= (before + unit) / kSecond &&
          coarse.tv_sec <= precise.tv_sec);
    HOLDS(time(nullptr) >= precise.tv_sec - 1);
    return HOLDS((times(Ptr(tms{})) - ticks) * (kSecond / sysconf(_SC_CLK_TCK)) >= unit - kTick);
  });
  char bytes[300];
  CALL(0, clock_gettime(1'000, Ptr(timespec{})));
  CALL(0, getrandom(bytes, sizeof(bytes), 0));
  CALL(0, getrandom(bytes, 1, ~0U));
  CALL(0, getentropy(bytes, sizeof(bytes)));
}

// A file has the date of its last change, also when it is first looked at much later.
template <class Change>
void ReportChange(const char* name, Change change) {
  Report(name, 2 * unit, [&] {
    const int fd = open(name, O_CREAT | O_WRONLY, 0600);
    Sleep(unit);
    const long before = Now(CLOCK_REALTIME) - 5 * kSecond;  // the kernel's stamps lag under load
    change(name, fd);
    const long after = Now(CLOCK_REALTIME);
    Sleep(unit);
    struct stat file = {};
    struct stat64 large = {};
    struct statx extended = {};
    HOLDS(stat(name, &file) == 0 && Ns(file.st_mtim) >= before && Ns(file.st_mtim) <= after);
    HOLDS(fstat64(fd, &large) == 0 && Ns(large.st_ctim) >= before && Ns(large.st_ctim) <= after);
    HOLDS(statx(AT_FDCWD, name, 0, STATX_MTIME, &extended) == 0 &&
          extended.stx_mtime.tv_sec == file.st_mtime);
    const timespec given[2] = {Spec(after), Spec(after)};
    HOLDS(futimens(fd, given) == 0 && lstat(name, &file) == 0 && Ns(file.st_mtim) == after);
    return unlink(name);
  });
}

void Files() {
  ReportChange("write", [](auto, int fd) { return write(fd, "x", 1); });
  ReportChange("pwrite", [](auto, int fd) { return pwrite(fd, "x", 1, 0); });
  ReportChange("open", [](auto name, int) { return open(name, O_WRONLY | O_TRUNC); });
  ReportChange("utime", [](auto name, int) { return utime(name, nullptr); });
  ReportChange("utimensat", [](auto name, int) { return utimensat(AT_FDCWD, name, nullptr, 0); });
  ReportChange("fclose", [](auto name, int) {
    FILE* const file = std::fopen(name, "a");
    std::fputs("x", file);
    std::fclose(file);
  });
}

}  // namespace

int main(int count, char** arguments) {
  if (count != 2) return 64;
  unit = std::strtol(arguments[1], nullptr, 10) * 1'000'000;
  Clocks();
  Timers();
  Files();
  Sockets();
  Signals();
  Waits(", timing out", unit);
  Waits(", already due", 0);
  Waits(", malformed", -1);
  bool has_failed = false;
  for (int status = 0; wait(&status) > 0;) has_failed |= status != 0;
  return has_failed ? 1 : 0;
}
