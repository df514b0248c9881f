// quorate copy: copies keys between two namespaces, with their bytes and expiry times.
//
// Model: keys are read in pipelines, each with its expiry time, and written in batches. Unless keys are to be replaced, a batch
//   first reads the target. A strong target checks again as it writes, which an eventual one cannot do.
// Limits: memory for one page of keys and one batch.
#include <algorithm>
#include <array>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <set>

#include "absl/strings/str_cat.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/retrying_client.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kCopyBatchBytes = std::size_t{4} << 20;
constexpr std::size_t kCopyBatchKeys = 4000;
constexpr std::size_t kMaxNamedCopyKeys = 10;  // of each kind, in the output

struct CopyOptions {
  explicit CopyOptions(Args& args)
      : from(args.ValueIfGiven("--from").value_or("")),
        to(args.ValueIfGiven("--to").value_or("")),
        prefix(args.ValueIfGiven("--prefix").transform(UnescapedBytes)),
        replaces(args.Has("--replace")),
        only_checks(args.Has("--check")) {
    const bool takes_all = args.Has("--all");
    while (!args.IsAtEnd()) keys.insert(UnescapedBytes(args.Word("a key")));
    if (from.empty() || to.empty()) throw Usage("copy needs --from NAMESPACE and --to NAMESPACE");
    if (from == to) throw Usage("--from and --to name the same namespace");
    if (std::ranges::count(std::array{!keys.empty(), prefix.has_value(), takes_all}, true) != 1)
      throw Usage("copy needs exactly one of KEY…, --prefix TEXT and --all");
    if (takes_all) prefix = "";
  }

  std::string from;
  std::string to;
  std::optional<std::string> prefix;  // instead of `keys`
  bool replaces;
  bool only_checks;
  std::set<std::string> keys;
};

// How many keys were not copied for one reason, and the first of them.
struct SkippedKeys {
  void Add(std::string_view key) {
    if (count++ < kMaxNamedCopyKeys) first.push_back(EscapedBytes(key));
  }
  void Print(const std::string& reason) const {
    if (count == 0) return;
    std::printf("%s %s:\n", Counted(count, "key").c_str(), reason.c_str());
    for (const std::string& key : first) std::printf("  %s\n", key.c_str());
    if (count > first.size()) std::puts("  ...");
  }

  std::uint64_t count = 0;
  std::vector<std::string> first;
};

struct CopyResult {
  std::uint64_t copied = 0;
  std::uint64_t equal = 0;  // the target had that value already
  SkippedKeys kept;         // it had another one
  SkippedKeys missing;      // in the source
};

// The first key after all that have the prefix; empty if there is none.
std::string EndOfCopiedPrefix(std::string prefix) {
  while (prefix.ends_with('\xff')) prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

class KeyCopier {
 public:
  KeyCopier(const Asking& asking, const CopyOptions& options)
      : options_(options), source_(asking), target_(asking) {
    if (!source_.Use(options.from)) throw NoNamespace(options.from);
    if (!target_.Use(options.to)) throw NoNamespace(options.to);
  }

  void Run() {
    Read({options_.keys.begin(), options_.keys.end()});
    if (options_.prefix) ReadPrefix(*options_.prefix);
    WriteBatch();
  }
  const CopyResult& result() const { return result_; }

 private:
  using Command = RetryingClient::Command;

  struct Row {
    std::string key;
    std::string value;
    std::string expiry_ms;  // Unix time; empty: none
    bool is_settled = false;
  };

  static Failure NoNamespace(const std::string& name) {
    return {kRefused,
            absl::StrCat("NONAMESPACE ns=", Printable(name), ": namespace does not exist; ",
                         Quoted("ns list"), " lists the namespaces")};
  }
  static void RequireSuccess(const RespReply& reply, std::string_view key) {
    constexpr std::size_t kShownBytes = 64;
    if (!reply.is_error()) return;
    throw Failure(kRefused,
                  absl::StrCat("cannot copy the key ", EscapedBytes(key.substr(0, kShownBytes)),
                               ": ", reply.text));
  }

  void ReadPrefix(const std::string& prefix) {
    const std::string end = EndOfCopiedPrefix(prefix);
    for (std::string from = prefix;;) {
      const RespReply page = source_.Ask({"KV.RANGE", from, end, "KEYSONLY"});
      std::vector<std::string_view> keys;
      for (const RespReply& key : page.parts.at(0).parts) keys.emplace_back(key.text);
      Read(keys);
      if (page.parts.at(1).kind == RespReply::Kind::kNull) return;
      from = page.parts[1].text;
    }
  }

  void Read(const std::vector<std::string_view>& keys) {
    std::vector<Command> reads;
    reads.reserve(keys.size());
    for (const std::string_view key : keys) reads.push_back({"KV.GET", key, "META"});
    source_.TryAll(reads, [&](std::size_t i, const RespReply& reply) {
      RequireSuccess(reply, keys[i]);
      const RespReply& value = FieldOf(reply, "value");
      if (value.kind == RespReply::Kind::kNull) return result_.missing.Add(keys[i]);
      const std::uint64_t expiry_ms = NumberOf(reply, "expires_ms");
      batch_.push_back(
          {std::string(keys[i]), value.text, expiry_ms == 0 ? "" : std::to_string(expiry_ms)});
      batch_bytes_ += keys[i].size() + value.text.size();
      if (batch_bytes_ >= kCopyBatchBytes || batch_.size() >= kCopyBatchKeys) WriteBatch();
    });
  }

  // `old`: the value that the target has. false: it has none.
  bool CountIfPresent(const Row& row, const RespReply& old) {
    RequireSuccess(old, row.key);
    if (old.kind == RespReply::Kind::kNull) return false;
    if (old.text == row.value) {
      ++result_.equal;
    } else {
      result_.kept.Add(row.key);
    }
    return true;
  }

  void DropPresentKeys() {
    std::vector<Command> reads;
    reads.reserve(batch_.size());
    for (const Row& row : batch_) reads.push_back({"KV.GET", row.key, "CONSISTENCY", "quorum"});
    target_.TryAll(reads, [this](std::size_t i, const RespReply& old) {
      batch_[i].is_settled = CountIfPresent(batch_[i], old);
    });
    std::erase_if(batch_, [](const Row& row) { return row.is_settled; });
  }

  void PutKeys() {
    const bool is_conditional =
        !options_.replaces &&
        FieldOf(target_.Ask({"NS.INFO", options_.to}), "mode").text == "strong";
    std::vector<Command> writes;
    for (const Row& row : batch_) {
      Command& write = writes.emplace_back(
          is_conditional ? Command{"KV.PUT", row.key, row.value, "IFREV", "0"}
                         : Command{"KV.PUT", row.key, row.value, "W", "quorum"});
      if (!row.expiry_ms.empty()) write.insert(write.end(), {"PXAT", row.expiry_ms});
    }
    target_.TryAll(writes, [&](std::size_t i, const RespReply& reply) {
      RequireSuccess(reply, batch_[i].key);
      batch_[i].is_settled = reply.kind != RespReply::Kind::kNull;
      if (batch_[i].is_settled) ++result_.copied;
    });
    std::erase_if(batch_, [](const Row& row) { return row.is_settled; });
  }

  void WriteBatch() {
    if (!options_.replaces) DropPresentKeys();
    if (options_.only_checks) {
      result_.copied += batch_.size();
    } else {
      // Another client, or an attempt whose reply was lost, may create a key first.
      for (; !batch_.empty(); DropPresentKeys()) PutKeys();
    }
    batch_.clear();
    batch_bytes_ = 0;
  }

  const CopyOptions& options_;
  RetryingClient source_;
  RetryingClient target_;
  std::vector<Row> batch_;
  std::size_t batch_bytes_ = 0;
  CopyResult result_;
};

void PrintCopyResult(const CopyResult& result, const CopyOptions& options, Form form) {
  if (form == Form::kJson) {
    return PrintJson({{"from", options.from},
                      {"to", options.to},
                      {"check", options.only_checks},
                      {"copied", result.copied},
                      {"equal", result.equal},
                      {"kept", result.kept.count},
                      {"missing", result.missing.count}});
  }
  std::printf("%s %s from %s to %s\n", options.only_checks ? "would copy" : "copied",
              Counted(result.copied, "key").c_str(), options.from.c_str(), options.to.c_str());
  if (result.equal > 0)
    std::printf("%s had the same value already\n", Counted(result.equal, "key").c_str());
  result.kept.Print("kept another value in " + options.to + "; --replace overwrites it");
  result.missing.Print("not found in " + options.from);
}

}  // namespace

int RunCopy(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  if (!asking.space.empty()) throw Usage("copy takes --from and --to instead of --ns");
  const CopyOptions options(args);
  HearInterrupts();
  KeyCopier copier(asking, options);
  const CopyResult& result = copier.result();
  try {
    copier.Run();
  } catch (const Failure& failure) {
    if (options.only_checks) throw;
    throw Failure(failure.code(),
                  absl::StrCat(failure.what(), "; copied at least ", Counted(result.copied, "key"),
                               "; the command can be repeated"));
  }
  PrintCopyResult(result, options, form);
  // Under a prefix, keys that have changed since are expected.
  const bool is_complete = options.prefix ? result.copied + result.equal + result.kept.count > 0
                                          : result.kept.count + result.missing.count == 0;
  return is_complete ? kDone : kRefused;
}

}  // namespace quorate::cli
