#include "sim/programs/host/process_tree.h"

#include <dirent.h>
#include <elf.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <ctime>
#include <filesystem>

#include "absl/strings/str_split.h"
#include "net/transport/tcp.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// Empty if it cannot be read.
std::string ReadProcFile(const std::string& path) {
  const Fd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::string text;
  std::array<char, 4096> buffer;
  for (ssize_t got = 0;
       file.is_open() && (got = read(file.get(), buffer.data(), buffer.size())) > 0;)
    text.append(buffer.data(), static_cast<std::size_t>(got));
  return text;
}

std::string PathOfThread(pid_t process, pid_t thread, const char* file) {
  return Cat("/proc/", process, "/task/", thread, "/", file);
}

// Negative: it is gone.
std::int64_t CpuTimeOf(pid_t process) {
  clockid_t clock = 0;
  timespec used = {};
  if (clock_getcpuclockid(process, &clock) != 0 || clock_gettime(clock, &used) != 0) return -1;
  return used.tv_sec * 1'000'000'000 + used.tv_nsec;
}

// 0: it is gone.
char StateOfThread(pid_t process, pid_t thread) {
  const std::string stat = ReadProcFile(PathOfThread(process, thread, "stat"));
  const std::size_t name_end = stat.rfind(") ");
  return name_end == std::string::npos ? '\0' : stat[name_end + 2];
}

bool IsThreadAsleep(pid_t process, pid_t thread) {
  const char state = StateOfThread(process, thread);
  if (state == 'Z' || state == 'T') return true;
  // A thread is marked as asleep a little before it is, and may be preempted in between.
  return state == 'S' &&
         !ReadProcFile(PathOfThread(process, thread, "syscall")).starts_with("running");
}

template <class T>
std::vector<T> ReadElfTable(const Fd& file, std::uint64_t offset, std::size_t count) {
  std::vector<T> table(std::min<std::size_t>(count, std::size_t{1} << 16));
  const ssize_t got =
      pread(file.get(), table.data(), table.size() * sizeof(T), static_cast<off_t>(offset));
  table.resize(got < 0 ? 0 : static_cast<std::size_t>(got) / sizeof(T));
  return table;
}

// Go's runtime makes its own system calls, even if it is linked with the C library.
bool IsGoOrStatic(const std::string& path) {
  const Fd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const std::vector<Elf64_Ehdr> head = ReadElfTable<Elf64_Ehdr>(file, 0, 1);
  if (head.empty() || head[0].e_ident[EI_CLASS] != ELFCLASS64) return false;
  const auto segments = ReadElfTable<Elf64_Phdr>(file, head[0].e_phoff, head[0].e_phnum);
  if (std::ranges::count(segments, Elf64_Word{PT_INTERP}, &Elf64_Phdr::p_type) == 0) return true;
  const auto sections = ReadElfTable<Elf64_Shdr>(file, head[0].e_shoff, head[0].e_shnum);
  if (head[0].e_shstrndx >= sections.size()) return false;
  const Elf64_Shdr& names = sections[head[0].e_shstrndx];
  const std::vector<char> text = ReadElfTable<char>(file, names.sh_offset, names.sh_size);
  return std::string_view(text.data(), text.size()).contains(".go.buildinfo");
}

}  // namespace

bool ProcessTree::IsSupported() {
  return access(PathOfThread(getpid(), getpid(), "children").c_str(), R_OK) == 0;
}

bool ProcessTree::List(CpuTimes& cpu_ns, Threads& threads) const {
  bool is_whole = true;
  for (std::vector<pid_t> pending = {root_}; !pending.empty();) {
    const pid_t process = pending.back();
    pending.pop_back();
    cpu_ns.emplace_back(process, CpuTimeOf(process));
    const auto add = [&](pid_t thread) {
      threads[thread] = process;
      const std::string children = ReadProcFile(PathOfThread(process, thread, "children"));
      for (const auto child : absl::StrSplit(children, ' ', absl::SkipEmpty()))
        pending.push_back(static_cast<pid_t>(std::strtol(child.data(), nullptr, 10)));
    };
    if (process == root_) {
      add(process);
    } else if (DIR* const tasks = opendir(Cat("/proc/", process, "/task").c_str())) {
      while (const dirent* const task = readdir(tasks)) {
        if (task->d_name[0] != '.') add(static_cast<pid_t>(std::strtol(task->d_name, nullptr, 10)));
      }
      closedir(tasks);
    } else {
      is_whole = false;
    }
  }
  return is_whole;
}

ProcessTree::Look ProcessTree::TakeLook() {
  Look look;
  CpuTimes cpu_ns;
  look.is_idle =
      List(cpu_ns, look.threads) &&
      std::ranges::all_of(look.threads,
                          [](const auto& one) { return IsThreadAsleep(one.second, one.first); }) &&
      std::ranges::all_of(cpu_ns,
                          [](const auto& one) { return CpuTimeOf(one.first) == one.second; });
  std::erase_if(executables_, [&](const auto& one) { return !look.threads.contains(one.first); });
  for (const auto& [process, used_ns] : cpu_ns) {
    look.cpu_ns += used_ns;
    if (process != root_) AddClockOf(process, look);
  }
  return look;
}

void ProcessTree::AddClockOf(pid_t process, Look& look) {
  const std::string link = Cat("/proc/", process, "/exe");
  std::error_code error;
  const std::string path = std::filesystem::read_symlink(link, error).string();
  if (error) return;  // it has exited
  // These lack the library, but only change the user and execute the program.
  if (path.ends_with("/gosu") || path.ends_with("/su-exec")) {
    look.is_idle = false;
    return;
  }
  Executable& known = executables_[process];
  if (known.path != path) known = {path, IsGoOrStatic(link)};
  if (look.is_idle && !known.bypasses_library && !std::exchange(known.is_mapping_known, true)) {
    const std::string mappings = ReadProcFile(Cat("/proc/", process, "/maps"));
    known.bypasses_library = !mappings.contains(mapping_);
  }
  look.has_real_clock |= known.bypasses_library;
}

std::set<std::uint16_t> ProcessTree::ListeningPorts() const {
  constexpr std::size_t kAddressColumn = 1;
  constexpr std::size_t kStateColumn = 3;
  constexpr std::size_t kInodeColumn = 9;
  std::set<std::string> files;
  for (const pid_t process : Processes()) {
    std::error_code error;
    for (std::filesystem::directory_iterator at(Cat("/proc/", process, "/fd"), error), end;
         !error && at != end; at.increment(error))
      files.insert(std::filesystem::read_symlink(*at, error).string());
  }
  std::set<std::uint16_t> ports;
  const std::string table = ReadProcFile("/proc/net/tcp") + ReadProcFile("/proc/net/tcp6");
  for (const auto line : absl::StrSplit(table, '\n')) {
    const std::vector<std::string> row = absl::StrSplit(line, ' ', absl::SkipEmpty());
    if (row.size() <= kInodeColumn || row[kStateColumn] != "0A" ||
        !files.contains(Cat("socket:[", row[kInodeColumn], "]")))
      continue;
    const std::string port = row[kAddressColumn].substr(row[kAddressColumn].find(':') + 1);
    ports.insert(static_cast<std::uint16_t>(std::strtol(port.c_str(), nullptr, 16)));
  }
  return ports;
}

std::vector<pid_t> ProcessTree::Processes() const {
  CpuTimes cpu_ns;
  Threads threads;
  List(cpu_ns, threads);
  std::vector<pid_t> processes;
  for (const auto& one : cpu_ns) {
    if (one.first != root_) processes.push_back(one.first);
  }
  return processes;
}

void ProcessTree::SignalAll(int signal) {
  for (const pid_t process : Processes()) kill(process, signal);
}

void ProcessTree::Stop() {
  constexpr int kMaxLooks = 1'000;
  for (const pid_t process : Processes()) {
    kill(process, SIGSTOP);
    for (int look = 0; look < kMaxLooks; ++look) {
      const char state = StateOfThread(process, process);
      if (state != 'R' && state != 'S') break;
      usleep(50);
    }
  }
}

void ProcessTree::Continue() {
  std::vector<pid_t> processes = Processes();
  std::ranges::reverse(processes);
  for (const pid_t process : processes) kill(process, SIGCONT);
}

}  // namespace quorate::sim
