// The command line of grpc_load. Its workloads and data flags are those of `quorate bench`.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "net/transport/endpoint.h"
#include "node/random.h"
#include "tools/cli/bench_data.h"

namespace quorate::bench {

inline constexpr std::string_view kUsage =
    "usage: grpc_load WORKLOAD --at HOST:PORT,... [--clients N]\n"
    "  [--connections N] [--seconds N] [--keys N] [--size BYTES] [--random-percent N]\n"
    "  [--distribution uniform|zipfian] [--stale] [--puts-per-second N] [--revisions N]\n"
    "  [--cacert FILE] [--api etcd|quorate]; the latter only for set, get and ycsb\n"
    "set, get, ycsb-a, ycsb-b  as in quorate bench\n"
    "preload  writes every key once, in transactions\n"
    "cas      puts if the key's revision is unchanged; it needs a key for each client\n"
    "watch    each client watches one key; the clients must be a multiple of the keys\n"
    "past     gets a key at one of the last --revisions\n"
    "count    counts all keys at one of the last --revisions\n"
    "objects  creates keys, updates them and deletes them later, at --puts-per-second, beside a "
    "watch\n"
    "list     reads all keys in pages of 500, as of --revisions ago\n"
    "ranges   reads each group of ten keys once, by their prefix, in scattered order\n"
    "keep-alive renews one lease\n"
    "hash     calls HashKV\n"
    "delete-all deletes all keys in one call\n"
    "catch-up watches all keys from --revisions ago until the present, repeatedly";

enum class Workload : std::uint8_t {
  kGetsAndPuts,
  kPreload,
  kCompareAndPut,
  kWatch,
  kPast,
  kCount,
  kObjects,
  kList,
  kRanges,
  kKeepAlive,
  kHash,
  kDeleteAll,
  kCatchUp
};

struct LoadOptions {
  Workload workload = Workload::kGetsAndPuts;
  std::uint64_t get_percent = 0;
  std::vector<Endpoint> servers;  // the connections are spread over them
  std::size_t clients = 64;
  std::size_t connections = 16;
  std::size_t seconds = 5;
  std::size_t puts_per_second = 1000;  // of `watch` and `objects`
  std::size_t revisions = 1;           // how far reads of the past look back
  bool reads_stale = false;
  bool is_native = false;  // Quorate's own API, on the namespace `etcd`
  std::string authority;   // a file; if empty, there is no TLS
  cli::BenchDataOptions data;
};

inline bool ParseServers(std::string_view list, std::vector<Endpoint>& servers) {
  for (const std::string& address :
       std::vector<std::string>(absl::StrSplit(std::string(list), ','))) {
    const std::size_t colon = address.rfind(':');
    std::uint32_t port = 0;
    if (colon == std::string::npos || !absl::SimpleAtoi(address.substr(colon + 1), &port) ||
        port > UINT16_MAX)
      return false;
    servers.push_back({address.substr(0, colon), static_cast<std::uint16_t>(port)});
  }
  return true;
}

inline bool ParseFlag(const std::string& flag, const std::string& value, LoadOptions& options) {
  if (flag == "--at") return ParseServers(value, options.servers);
  if (flag == "--cacert") return !(options.authority = value).empty();
  if (flag == "--api") return (options.is_native = value == "quorate") || value == "etcd";
  if (flag == "--distribution") {
    const std::optional<cli::KeyDistribution> distribution = cli::ParseKeyDistribution(value);
    options.data.distribution = distribution.value_or(cli::KeyDistribution::kUniform);
    return distribution.has_value();
  }
  if (flag == "--random-percent")
    return absl::SimpleAtoi(value, &options.data.random_percent) &&
           options.data.random_percent <= 100;
  const std::map<std::string, std::size_t*> counts = {
      {"--clients", &options.clients},    {"--connections", &options.connections},
      {"--seconds", &options.seconds},    {"--puts-per-second", &options.puts_per_second},
      {"--keys", &options.data.keys},     {"--size", &options.data.value_bytes},
      {"--revisions", &options.revisions}};
  const auto count = counts.find(flag);
  return count != counts.end() && absl::SimpleAtoi(value, count->second) && *count->second > 0;
}

// nullopt: the arguments are wrong.
inline std::optional<LoadOptions> ParseLoadOptions(std::span<const std::string> arguments) {
  const std::map<std::string, std::pair<Workload, std::uint64_t>> workloads = {
      {"set", {Workload::kGetsAndPuts, 0}},
      {"get", {Workload::kGetsAndPuts, 100}},
      {"ycsb-a", {Workload::kGetsAndPuts, cli::kYcsbAReadPercent}},
      {"ycsb-b", {Workload::kGetsAndPuts, cli::kYcsbBReadPercent}},
      {"preload", {Workload::kPreload, 0}},
      {"cas", {Workload::kCompareAndPut, 0}},
      {"watch", {Workload::kWatch, 0}},
      {"past", {Workload::kPast, 100}},
      {"count", {Workload::kCount, 100}},
      {"objects", {Workload::kObjects, 0}},
      {"list", {Workload::kList, 100}},
      {"ranges", {Workload::kRanges, 100}},
      {"keep-alive", {Workload::kKeepAlive, 0}},
      {"hash", {Workload::kHash, 0}},
      {"delete-all", {Workload::kDeleteAll, 0}},
      {"catch-up", {Workload::kCatchUp, 0}}};
  if (arguments.empty() || !workloads.contains(arguments[0])) return std::nullopt;
  LoadOptions options;
  std::tie(options.workload, options.get_percent) = workloads.at(arguments[0]);
  options.data.seed = DrawRandom<std::uint32_t>();
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    const std::string& flag = arguments[i];
    if (flag == "--stale") {
      options.reads_stale = true;
    } else if (++i == arguments.size() || !ParseFlag(flag, arguments[i], options)) {
      return std::nullopt;
    }
  }
  if (options.workload == Workload::kPreload)
    options.data.distribution = cli::KeyDistribution::kEachOnce;
  const bool is_valid =
      !options.servers.empty() &&
      (!options.is_native ||
       (options.workload == Workload::kGetsAndPuts && !options.reads_stale)) &&
      (options.workload != Workload::kCompareAndPut || options.data.keys >= options.clients) &&
      (options.workload != Workload::kWatch || (options.clients % options.data.keys == 0 &&
                                                options.data.value_bytes >= sizeof(std::int64_t)));
  return is_valid ? std::optional(options) : std::nullopt;
}

}  // namespace quorate::bench
