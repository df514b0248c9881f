// Connection clients, and the limits of the service that they enter through.
#include "engine/api/request.h"
#include "sim/scenario/field_groups.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

ServiceConfig& ServiceOf(RunConfig& c) { return c.cluster.service; }
ConnectionsConfig& ConnectionsOf(RunConfig& c) { return c.workload.connections; }

void AddConnectionOps(std::vector<Field>& fields) {
  const auto add = [&fields](const char* name, ConnectionOp op, const char* share,
                             const char* help) {
    const auto set = [op](RunConfig& c, std::int64_t v) {
      c.workload.connections.shares[static_cast<std::size_t>(op)] = v;
    };
    AddShare(fields, Cat("workload.connections.ops.", name), PerRun{set}, share,
             Cat("Weight: ", help, "."));
  };
  add("set", ConnectionOp::kSet, "20", "SET, sometimes with a TTL");
  add("set_if", ConnectionOp::kSetIf, "4", "SET with NX, XX or IFEQ");
  add("get_and_write", ConnectionOp::kGetAndWrite, "5", "GETSET, GETDEL or GETEX");
  add("expire", ConnectionOp::kExpire, "3", "EXPIRE or PERSIST");
  add("increment", ConnectionOp::kIncrement, "5", "INCRBY");
  add("append", ConnectionOp::kAppend, "3", "APPEND");
  add("set_many", ConnectionOp::kSetMany, "4", "MSET or MSETNX");
  add("delete", ConnectionOp::kDelete, "7", "DEL");
  add("get", ConnectionOp::kGet, "25", "GET, MGET, EXISTS or TTL");
  add("count", ConnectionOp::kCount, "2", "DBSIZE");
  add("multi", ConnectionOp::kMulti, "3", "MULTI with any of these commands");
  add("watch", ConnectionOp::kWatch, "4", "WATCH, soon followed by MULTI or UNWATCH");
  add("wait", ConnectionOp::kWait, "2", "WAIT");
  add("read", ConnectionOp::kRead, "6",
      "a read with a consistency level, a maximum lag or a token");
  add("write", ConnectionOp::kWrite, "3", "a write with a number of copies");
  add("transaction", ConnectionOp::kTransaction, "4",
      "a transaction with compares, an else branch, ranges and range deletes");
  add("configure_history", ConnectionOp::kConfigureHistory, "0",
      "turn the history on, change its retention or restart it; if positive, other history "
      "requests turn it on too");
  add("history_write", ConnectionOp::kHistoryWrite, "0",
      "a put with a revision, often with a lease");
  add("history_if", ConnectionOp::kHistoryIf, "0",
      "nested compares, with puts, ranges and deletes in both branches");
  add("history_read", ConnectionOp::kHistoryRead, "0",
      "a range, often at a past revision, with a limit, an order or filters");
  add("history_erase", ConnectionOp::kHistoryErase, "0",
      "a delete of a key or a range, with a revision");
  add("compact", ConnectionOp::kCompact, "0", "a compaction of the history");
  add("grant_lease", ConnectionOp::kGrantLease, "0", "a grant of a lease");
  add("renew_lease", ConnectionOp::kRenewLease, "0", "a renewal of a lease, or a read of leases");
  add("revoke_lease", ConnectionOp::kRevokeLease, "0", "a revocation of a lease");
  add("watch_stream", ConnectionOp::kWatchStream, "0",
      "add or cancel a watch on a stream, or request progress; a client resumes its watches when "
      "it reconnects");
  add("procedure", ConnectionOp::kProcedure, "0",
      "a script: any commands and ranges, run on a node and committed by their effects");
  add("fields", ConnectionOp::kFields, "0",
      "a read or write of a hash or set, often with a TTL, or RENAME; if positive, transactions "
      "and scripts have these too");
}

}  // namespace

void AddServiceFields(std::vector<Field>& fields) {
  const auto add = [&fields](const char* name, Unit unit, std::int64_t ServiceConfig::*member,
                             std::size_t usual, const char* help) {
    Add(fields, Cat("cluster.service.", name), InOut(ServiceOf, member),
        {unit, Render(unit, static_cast<std::int64_t>(usual)), 1,
         unit == Unit::kBytes ? kGiB : kAnyCount},
        help);
  };
  const service::Limits limits;
  add("max_pipeline", Unit::kCount, &ServiceConfig::max_pipeline, limits.max_pipeline,
      "Maximum requests of a connection whose results were not read.");
  add("max_buffered_bytes", Unit::kBytes, &ServiceConfig::max_buffered_bytes,
      limits.max_buffered_bytes, "Maximum bytes of these requests, and of their results.");
  add("max_returned_values", Unit::kCount, &ServiceConfig::max_returned_values,
      limits.max_returned_values, "Maximum values that a connection's writes in flight return.");
  add("max_evaluated_bytes", Unit::kBytes, &ServiceConfig::max_evaluated_bytes,
      limits.max_evaluated_bytes,
      "Maximum bytes that a node reads for connections in one iteration.");
  add("max_write_bytes", Unit::kBytes, &ServiceConfig::max_write_bytes, limits.max_write_bytes,
      "Maximum bytes of large batches of writes that a node has in flight.");
  add("max_batch_txns", Unit::kCount, &ServiceConfig::max_batch_txns, limits.max_batch_txns,
      "Maximum transactions that share a log entry.");
  add("max_batch_bytes", Unit::kBytes, &ServiceConfig::max_batch_bytes, limits.max_batch_bytes,
      "Maximum bytes of these transactions.");
  add("max_long_read_bytes", Unit::kBytes, &ServiceConfig::max_long_read_bytes,
      limits.max_long_read_bytes,
      "Maximum bytes of the history reads that a node assembles over several iterations.");
  add("max_feed_bytes", Unit::kBytes, &ServiceConfig::max_feed_bytes, limits.max_feed_bytes,
      "Maximum bytes of recent changes that a node keeps for watches on namespaces without a "
      "history.");
  add("max_watch_bytes", Unit::kBytes, &ServiceConfig::max_watch_bytes, limits.max_watch_bytes,
      "Maximum bytes of a watch stream's messages that its client has not read.");
  add("max_watches", Unit::kCount, &ServiceConfig::max_watches, limits.max_watches,
      "Maximum watches of one stream.");
  Add(fields, "cluster.service.watch_progress_every",
      InOut(ServiceOf, &ServiceConfig::watch_progress_ns),
      {Unit::kDuration, Render(Unit::kDuration, limits.watch_progress_every.ns), Milliseconds(1).ns,
       kHour},
      "Interval of the progress messages of a quiet watch.");
  Add(fields, "cluster.service.lease_checkpoint_every",
      InOut(ServiceOf, &ServiceConfig::lease_checkpoint_ns),
      {Unit::kDuration, Render(Unit::kDuration, limits.lease_checkpoint_every.ns),
       Milliseconds(1).ns, kHour},
      "Interval at which the leader logs the age of a lease.");
  Add(fields, "cluster.service.iteration", InOut(ServiceOf, &ServiceConfig::iteration_ns),
      {Unit::kDuration, "\"50us\"", 1, Milliseconds(100).ns},
      "How long a node gathers the requests and results of connections before it handles them.");
}

void AddConnectionFields(std::vector<Field>& fields) {
  Add(fields, "workload.connections.clients",
      PerRun{Into(ConnectionsOf, &ConnectionsConfig::clients)}, Number("0", 0, 100),
      "Clients that keep a connection to one node and send pipelines. They have keys of their own, "
      "and use keys, skew, value_bytes, ttl, range_limit and batch_size.");
  Add(fields, "workload.connections.gap", PerEvent{Into(ConnectionsOf, &ConnectionsConfig::gap_ns)},
      {Unit::kDuration, R"(["1ms","400ms"])", 1, kHour},
      "Pause between two pipelines of a client.");
  Add(fields, "workload.connections.pipeline",
      PerEvent{Into(ConnectionsOf, &ConnectionsConfig::pipeline)}, Number("[1,8]", 1, 1'000),
      "Requests in one pipeline.");
  Add(fields, "workload.connections.close",
      PerRun{Into(ConnectionsOf, &ConnectionsConfig::close_parts)}, Chance("0.1"),
      "Probability that a client closes its connection before a pipeline and picks another node.");
  Add(fields, "workload.connections.slow",
      PerRun{Into(ConnectionsOf, &ConnectionsConfig::slow_parts)}, Chance("0.1"),
      "Probability that a client reads the results of a pipeline slowly or not at all.");
  Add(fields, "workload.connections.slow_for",
      PerEvent{Into(ConnectionsOf, &ConnectionsConfig::slow_for_ns)},
      {Unit::kDuration, R"(["20ms","600ms"])", 1, kHour}, "How long it does so.");
  Add(fields, "workload.connections.stale",
      PerRun{Into(ConnectionsOf, &ConnectionsConfig::stale_parts)}, Chance("0.15"),
      "Probability that a client that selects a namespace turns on stale reads.");
  Add(fields, "workload.connections.pinned",
      PerRun{Into(ConnectionsOf, &ConnectionsConfig::pinned_parts)}, Chance("0.1"),
      "Probability that it requires one of the modes.");
  Add(fields, "workload.connections.lease_ttl",
      PerEvent{Into(ConnectionsOf, &ConnectionsConfig::lease_ttl_ns)},
      {Unit::kDuration, R"(["50ms","1500ms"])", Milliseconds(1).ns, kHour},
      "Time to live of a lease.");
  Add(fields, "workload.connections.slow_procedures",
      PerRun{Into(ConnectionsOf, &ConnectionsConfig::slow_procedure_parts)}, Chance("0"),
      "Probability that a procedure takes time to run.");
  Add(fields, "workload.connections.procedure_time",
      PerEvent{Into(ConnectionsOf, &ConnectionsConfig::procedure_time_ns)},
      {Unit::kDuration, R"(["1ms","200ms"])", 1, Seconds(10).ns}, "How long it then takes.");
  AddConnectionOps(fields);
}

}  // namespace quorate::sim
