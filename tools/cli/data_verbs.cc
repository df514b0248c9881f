// quorate status | get | put | del | range | bench: one question to a running cluster.
#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "node/random.h"
#include "tools/cli/asking.h"
#include "tools/cli/bench.h"
#include "tools/cli/show.h"
#include "tools/cli/status_text.h"
#include "tools/cli/value_text.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

using Json = nlohmann::ordered_json;

constexpr int kNextNodeMs = 500;

// A node that is cut off has applied nothing, and the next one may be among the majority.
RespReply AskWhoCan(const Asking& asking, const std::vector<std::string>& command) {
  Connection connection = Reach(asking);
  RespReply reply = Need(connection.Ask({command.begin(), command.end()}));
  for (const Endpoint& node : std::span(asking.nodes).subspan(1)) {
    if (!reply.is_error() || !reply.text.starts_with("CLUSTERDOWN")) break;
    absl::StatusOr<Connection> next = Connection::Open({node}, kNextNodeMs, asking.as);
    if (!next.ok()) continue;
    connection = Reached(std::move(next), asking);
    reply = Need(connection.Ask({command.begin(), command.end()}));
  }
  if (reply.is_error()) throw RefusalBy(connection, reply);
  return reply;
}

int Get(const Asking& asking, const std::string& key, Form form) {
  const RespReply reply = AskWhoCan(asking, {"KV.GET", key});
  const bool is_there = reply.kind != RespReply::Kind::kNull;
  if (!is_there && form == Form::kPeople) throw Failure(kRefused, "no such key");
  PrintValue(reply, form);
  return is_there ? kDone : kRefused;
}

int Range(const Asking& asking, Args args, Form form) {
  const std::int64_t limit = args.Number("--limit", 100);
  if (limit < 1) throw Usage("--limit: must be at least 1");
  const std::string from = args.WordOr("");
  const std::string to = args.WordOr("");
  args.End();
  const RespReply reply = AskWhoCan(asking, {"KV.RANGE", from, to, "LIMIT", std::to_string(limit)});
  if (form == Form::kJson) {
    PrintReply(reply, form);
    return kDone;
  }
  const std::vector<RespReply>& found = reply.parts.at(0).parts;
  std::vector<std::vector<std::string>> rows = {{"key", "value"}};
  for (std::size_t i = 0; i + 1 < found.size(); i += 2)
    rows.push_back({EscapedBytes(found[i].text), ValueLine(found[i + 1].text)});
  if (!found.empty()) std::fputs(Table(rows).c_str(), stdout);
  std::fflush(stdout);
  // Beside the rows, not among them.
  const RespReply& next = reply.parts.at(1);
  if (next.kind != RespReply::Kind::kNull) {
    const bool is_plain = Printable(next.text) == next.text;
    std::fprintf(stderr, "more keys follow; continue from %s\n",
                 is_plain ? next.text.c_str() : "the key that --json prints");
  } else if (found.empty()) {
    std::fprintf(stderr, "no keys in this range\n");
  }
  return kDone;
}

BenchDataOptions TakeBenchData(Args& args) {
  BenchDataOptions data;
  const auto take = [&args](const std::string& flag, std::uint64_t otherwise) {
    return static_cast<std::uint64_t>(args.Number(flag, static_cast<std::int64_t>(otherwise)));
  };
  data.value_bytes = take("--size", data.value_bytes);
  data.keys = take("--keys", data.keys);
  data.random_percent = take("--random-percent", data.random_percent);
  data.seed = take("--seed", DrawRandom<std::uint32_t>());
  if (data.random_percent > 100) throw Usage("--random-percent: must be at most 100");
  const auto distribution = ParseKeyDistribution(args.Value("--distribution", "uniform"));
  if (!distribution) throw Usage("--distribution: expected uniform or zipfian");
  data.distribution = *distribution;
  return data;
}

BenchSettings TakeBench(Args& args, const Asking& asking) {
  BenchSettings settings;
  settings.nodes = asking.nodes;
  settings.as = asking.as;
  settings.space = asking.space;
  settings.clients = args.Number("--clients", settings.clients);
  settings.depth = args.Number("--depth", settings.depth);
  settings.seconds = args.Number("--seconds", settings.seconds);
  settings.data = TakeBenchData(args);
  settings.rate = args.Number("--rate", 0);
  settings.wait = args.Number("--wait", 0);
  settings.reads_stale = args.Has("--stale");
  settings.what = args.WordOr("set");
  args.End();
  if (!IsBenchWorkload(settings.what))
    throw Usage(
        "bench: expected set, get, preload, ycsb-a, ycsb-b, incr, append, getex, expire, keys, "
        "scan, "
        "randomkey, set-xx, multi or script");
  if (settings.clients < 1 || settings.depth < 1 || settings.seconds < 1 || settings.data.keys < 1)
    throw Usage("bench: --clients, --depth, --seconds and --keys must be at least 1");
  if (settings.rate > kMostRate) throw Usage(absl::StrCat("--rate: must be at most ", kMostRate));
  if (settings.rate > 0 && settings.wait > 0)
    throw Usage("bench: --wait cannot be combined with --rate");
  if (settings.what == kPreloadWorkload) {
    if (settings.rate > 0 || settings.data.distribution != KeyDistribution::kUniform)
      throw Usage("bench: preload writes every key once; it takes no --rate or --distribution");
    settings.data.distribution = KeyDistribution::kEachOnce;
  }
  return settings;
}

}  // namespace

int RunStatus(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  args.End();
  Connection connection = Reach(asking);
  PrintReply(Ask(connection, {"CLUSTER.STATUS"}), form, ClusterStatusText);
  return kDone;
}

int RunBenchmark(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  const BenchSettings settings = TakeBench(args, asking);
  Reach(asking);  // who is not let in hears why, once
  const BenchResult result = Need(RunBench(settings));
  const double a_second = static_cast<double>(result.done) / result.seconds;
  if (form == Form::kJson) {
    Json json = {{"what", settings.what}, {"clients", settings.clients}};
    if (settings.rate > 0) {
      json["rate"] = settings.rate;
    } else {
      json["depth"] = settings.depth;
    }
    json.update({{"seconds", result.seconds},
                 {"a_second", std::llround(a_second)},
                 {"p50_us", result.p50},
                 {"p99_us", result.p99},
                 {"p999_us", result.p999},
                 {"most_us", result.most},
                 {"sent", result.sent},
                 {"seed", settings.data.seed},
                 {"misses", result.misses},
                 {"warm_up_errors", result.warm_up_errors},
                 {"errors", result.errors},
                 {"first_error", result.errors == 0 ? Json() : Json(result.first_error)}});
    PrintJson(json);
  } else {
    const std::string how = settings.rate > 0 ? absl::StrCat("target rate ", settings.rate, "/s")
                                              : absl::StrCat("pipeline depth ", settings.depth);
    const auto ms = [](std::int64_t us) { return static_cast<double>(us) / 1e3; };
    std::printf("%s, %s, %s: %.0f ops/s; p50 %.2f ms, p99 %.2f ms, p99.9 %.2f ms, max %.2f ms\n",
                settings.what.c_str(), Counted(settings.clients, "client").c_str(), how.c_str(),
                a_second, ms(result.p50), ms(result.p99), ms(result.p999), ms(result.most));
    if (result.misses > 0) {
      std::printf("%s found no key; `bench preload` writes all keys\n",
                  absl::StrCat(result.misses, " of ", Counted(result.done, "request")).c_str());
    }
  }
  if (result.errors > 0 && form == Form::kPeople) {
    throw Failure(kRefused, absl::StrCat(Counted(result.errors, "request"),
                                         " failed; first error: ", result.first_error));
  }
  return result.errors == 0 ? kDone : kRefused;
}

int RunData(const std::string& verb, Args args, Form form) {
  const Asking asking = TakeAsking(args);
  if (verb == "range") return Range(asking, std::move(args), form);
  const std::string key = args.Word("a key");
  std::vector<std::string> command = {verb == "put" ? "SET" : "DEL", key};
  if (verb == "put") command.push_back(args.Text("a value"));
  args.End();
  if (verb == "get") return Get(asking, key, form);
  PrintReply(AskWhoCan(asking, command), form);
  return kDone;
}

}  // namespace quorate::cli
