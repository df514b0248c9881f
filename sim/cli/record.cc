#include "sim/cli/record.h"

#include <utility>

#include "engine/base/bytes.h"
#include "sim/scenario/record_fields.h"

namespace quorate::sim {
namespace {

// What a worker sends of each type. Both ends are the same program, so the layout may change.
template <class T>
void WorkerFields(T& self, auto& fields) {
  if constexpr (MaybeConst<T, RunRecord>) {
    fields(self.number, self.file, self.seed, self.end, self.how, self.result, self.variation,
           self.recording);
  } else if constexpr (MaybeConst<T, RunResult>) {
    fields(self.verdict, self.violation, self.excuse, self.events, self.virtual_ns,
           self.digest.value, self.injected, self.checked, self.marks, self.operations,
           self.ignored, self.states.clusters, self.states.nodes, self.clients, self.warnings,
           self.hazards, self.sightings, self.aimed, self.outcomes, self.beyond_model);
  } else if constexpr (MaybeConst<T, Violation>) {
    fields(self.id, self.what, self.event);
  } else if constexpr (MaybeConst<T, ClientFigures>) {
    fields(self.requests, self.successes, self.latencies, self.longest_write_gap_ns,
           self.write_gap_sum_ns, self.runs_with_writes, self.failures);
  } else if constexpr (MaybeConst<T, Sighting>) {
    fields(self.feature_class, self.key, self.at_ns);
  } else if constexpr (MaybeConst<T, Variation>) {
    fields(self.redraws, self.branches, self.end_ns);
  } else if constexpr (MaybeConst<T, Branch>) {
    fields(self.kind, self.at_ns, self.salt);
  } else {
    fields(self.first, self.second);
  }
}

struct WorkerEncoder {
  Encoder out;

  void operator()(const auto&... values) { (Put(values), ...); }
  template <class T>
  void Put(const T& value) {
    if constexpr (std::is_scalar_v<T>) {
      out.Varint(static_cast<std::uint64_t>(value));
    } else if constexpr (kIsA<T, Strong>) {
      out.Varint(value.value());
    } else if constexpr (std::same_as<T, std::string>) {
      out.Bytes(value);
    } else if constexpr (kIsA<T, std::optional>) {
      Put(value.has_value());
      if (value) Put(*value);
    } else if constexpr (kIsA<T, std::vector> || kIsA<T, std::map>) {
      Put(value.size());
      for (const auto& item : value) Put(item);
    } else {
      WorkerFields(value, *this);
    }
  }
};

struct WorkerDecoder {
  Decoder in;

  template <class... Ts>
  void operator()(Ts&... values) {
    ((values = Take<Ts>()), ...);
  }
  template <class T>
  T Take() {
    T value{};
    if constexpr (std::is_scalar_v<T>) {
      value = static_cast<T>(in.Varint());
    } else if constexpr (kIsA<T, Strong>) {
      value = T(Take<typename T::rep>());
    } else if constexpr (std::same_as<T, std::string>) {
      value = in.Bytes();
    } else if constexpr (kIsA<T, std::optional>) {
      if (Take<bool>()) value = Take<typename T::value_type>();
    } else if constexpr (kIsA<T, std::vector>) {
      for (std::uint64_t left = in.CountOf(1); left > 0 && in.ok(); --left)
        value.push_back(Take<typename T::value_type>());
    } else if constexpr (kIsA<T, std::map>) {
      for (std::uint64_t left = in.CountOf(2); left > 0 && in.ok(); --left)
        value.insert(Take<std::pair<typename T::key_type, typename T::mapped_type>>());
    } else {
      WorkerFields(value, *this);
    }
    return value;
  }
};

}  // namespace

Severity SeverityOf(const RunRecord& record) {
  switch (record.end) {
    case RunEnd::kFinished:
      break;
    case RunEnd::kCrashed:
    case RunEnd::kAsserted:
    case RunEnd::kNotStarted:
      return Severity::kSimulatorBug;
    case RunEnd::kOutOfTime:
      return Severity::kOutOfTime;
  }
  switch (record.result.verdict) {
    case Verdict::kPass:
      return Severity::kPass;
    case Verdict::kUnknown:
      return Severity::kUnknown;
    case Verdict::kFail:
      return record.result.violation && IsLiveness(record.result.violation->id)
                 ? Severity::kLiveness
                 : Severity::kSafety;
  }
  UNREACHABLE("no such verdict");
}

const char* NameOf(Severity severity) {
  switch (severity) {
    case Severity::kSafety:
      return "safety";
    case Severity::kNonDeterminism:
      return "non-determinism";
    case Severity::kLiveness:
      return "liveness";
    case Severity::kSimulatorBug:
      return "crash";
    case Severity::kOutOfTime:
      return "out of time";
    case Severity::kUnknown:
      return "unknown";
    case Severity::kExcused:
      return "excused";
    case Severity::kPass:
      return "pass";
  }
  return "?";
}

bool IsFailure(Severity severity) { return severity < Severity::kUnknown; }

bool IsLiveness(std::string_view checker) {
  return checker.starts_with("LIVE") || checker == "I-80";
}

std::string EncodeRecord(const RunRecord& record) {
  std::string bytes;
  WorkerEncoder{Encoder(bytes)}.Put(record);
  return bytes;
}

absl::StatusOr<RunRecord> DecodeRecord(std::string_view bytes) {
  WorkerDecoder decoder{Decoder(bytes)};
  auto record = decoder.Take<RunRecord>();
  if (!decoder.in.done() || record.end > RunEnd::kNotStarted ||
      record.result.verdict > Verdict::kUnknown)
    return absl::DataLossError("malformed result from a worker");
  return record;
}

}  // namespace quorate::sim
