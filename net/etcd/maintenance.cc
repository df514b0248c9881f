// The methods of etcd's Maintenance service that act on the data: snapshots, hashes and leadership.
#include <algorithm>
#include <memory>
#include <utility>

#include "net/api/errors.h"
#include "net/api/management.h"
#include "net/etcd/requests.h"
#include "storage/backup/backup_records.h"
#include "storage/backup/backup_views.h"

namespace quorate::rpc {
namespace etcd {
namespace {

constexpr Duration kLeaderPollInterval = Milliseconds(10);

class SnapshotStream {
 public:
  // The service connection only names the view.
  explicit SnapshotStream(Rpc& rpc) : rpc_(rpc), node_(rpc.node()), view_(node_.service.Open()) {}
  ~SnapshotStream() {
    node_.backups->Close(view_);
    node_.service.Close(view_);
  }
  SnapshotStream(const SnapshotStream&) = delete;
  SnapshotStream& operator=(const SnapshotStream&) = delete;

  void Start(GroupId group) {
    const std::optional<GroupStatus> raft = node_.view.StatusOf(group);
    const std::optional<StateSummary> state = node_.view.StateOf(group);
    if (!raft || !state || state->history() == nullptr || raft->is_being_repaired)
      return rpc_.Fail(RefusalError(node_, group, Refusal::kLoading));
    const TxnClock clock = node_.view.clock();
    if (const absl::Status opened = node_.backups->Open(view_, group, clock, node_.now.mono);
        !opened.ok())
      return Fail(opened);
    remaining_bytes_ = state->size.bytes;
    const history::State& history = *state->history();
    const Quota& quota = state->quota;
    pb::SnapshotResponse response;
    FillHeader(rpc_, history::Signed(state->revision), *response.mutable_header());
    std::string blob = encoder_.Header(kPaddedBackupFormat, MillisOf(node_.now.wall));
    blob += encoder_.Namespace(
        {rpc_.name_space(), group.value(), "strong", quota.rows, quota.bytes,
         BackupHistory{state->revision.value(), history.max_revisions, history.max_bytes}});
    Send(std::move(blob), response);
  }

 private:
  void Fail(const absl::Status& error) {
    rpc_.Finish({Code::kUnavailable, std::string(error.message())});
  }

  void Send(std::string blob, pb::SnapshotResponse& response) {
    remaining_bytes_ -= std::min<std::uint64_t>(remaining_bytes_, blob.size());
    response.set_remaining_bytes(remaining_bytes_ + 1);
    response.set_blob(std::move(blob));
    response.set_version(kStorageVersion);
    rpc_.Reply(response);
    // One page in each event-loop iteration, and none while the client does not read.
    rpc_.WhenWritable([this] { rpc_.After(Duration{1}, [this] { SendPage(); }); });
  }

  void SendPage() {
    const absl::StatusOr<std::optional<std::string>> read =
        node_.backups->Read(view_, node_.now.mono);
    if (!read.ok()) return Fail(read.status());
    pb::SnapshotResponse response;
    if (const std::optional<std::string>& page = *read) {
      std::optional<std::string> record = encoder_.Page(*page);
      if (!record) return Fail(absl::DataLossError("a stored row is malformed"));
      return Send(*std::move(record), response);
    }
    response.set_blob(encoder_.End());
    response.set_version(kStorageVersion);
    rpc_.Reply(response);
  }

  Rpc& rpc_;
  NodeContext& node_;
  const service::ConnectionId view_;
  BackupEncoder encoder_;
  std::uint64_t remaining_bytes_ = 0;
};

// The linearizable read brings this replica up to date.
void ServeSnapshot(Rpc& rpc, const pb::SnapshotRequest& /*request*/) {
  if (rpc.node().backups == nullptr)
    return rpc.Fail(Code::kUnimplemented, GenericError("this node does not support backups"));
  const history::Step step = history::Read{.keys = {"backup"}, .count_only = true};
  Ask(rpc, {&step, 1}, false, [&rpc](history::Result& result, const service::Result& whole) {
    if (result.status != history::Status::kOk) return rpc.Finish(StatusOf(rpc, result.status));
    rpc.Audit({"backup", rpc.name_space()});
    auto& stream = rpc.state<std::shared_ptr<SnapshotStream>>();
    stream = std::make_shared<SnapshotStream>(rpc);
    stream->Start(whole.group);
  });
}

struct KeyHash {
  pb::HashKVResponse response;
  std::optional<history::PagedRead> pages;
};

void AddToHash(const std::vector<history::KeyValue>& rows, pb::HashKVResponse& out) {
  std::string fields;
  for (const history::KeyValue& row : rows) {
    fields.clear();
    Encoder encoder(fields);
    encoder.Bytes(row.key);
    for (const std::int64_t number :
         {row.created, row.modified, row.writes, row.lease, std::ssize(row.value)})
      encoder.U64(static_cast<std::uint64_t>(number));
    out.set_hash(Crc32c(row.value, Crc32c(fields, out.hash())));
  }
}

void HashPages(Rpc& rpc, GroupId group, history::PagedRead& pages, pb::HashKVResponse& response) {
  AddToHash(pages.TakeRows(), response);
  if (pages.is_complete()) return rpc.Reply(response);
  ReadNextPage(rpc, group, pages, [&, group] { HashPages(rpc, group, pages, response); });
}

// Of this node's replica, as in etcd.
void ServeHashKv(Rpc& rpc, const pb::HashKVRequest& request) {
  const history::Step step = history::Read{{"", history::kNoUpperBound}, request.revision()};
  const auto start = [&rpc, revision = request.revision()](history::Result& result,
                                                           const service::Result& whole) {
    if (result.status != history::Status::kOk) return rpc.Finish(StatusOf(rpc, result.status));
    auto& hash = rpc.state<KeyHash>();
    history::StepResult& first = result.steps.at(0);
    FillHeader(rpc, first.revision, *hash.response.mutable_header());
    hash.response.set_hash_revision(revision > 0 ? revision : first.revision);
    const std::optional<StateSummary> state = rpc.node().view.StateOf(whole.group);
    if (state && state->history() != nullptr)
      hash.response.set_compact_revision(state->history()->floor);
    if (!first.rest.empty())
      return HashPages(rpc, whole.group, hash.pages.emplace(std::move(first)), hash.response);
    AddToHash(first.rows, hash.response);
    rpc.Reply(hash.response);
  };
  Ask(rpc, {&step, 1}, true, start, true);
}

// The state store compacts itself, so there is nothing to do.
void ServeDefragment(Rpc& rpc, const pb::DefragmentRequest& /*request*/) {
  pb::DefragmentResponse response;
  FillLocalHeader(rpc, *response.mutable_header());
  rpc.Reply(response);
}

void AwaitLeader(Rpc& rpc, GroupId group, NodeId target, MonoTime until) {
  const std::optional<GroupStatus> raft = rpc.node().view.StatusOf(group);
  if (raft && raft->leader == target) {
    pb::MoveLeaderResponse response;
    FillLocalHeader(rpc, *response.mutable_header());
    return rpc.Reply(response);
  }
  if (rpc.node().now.mono >= until)
    return rpc.Finish(
        ServerError(Code::kUnavailable, "request timed out, leader transfer took too long"));
  rpc.After(kLeaderPollInterval,
            [&rpc, group, target, until] { AwaitLeader(rpc, group, target, until); });
}

void ServeMoveLeader(Rpc& rpc, const pb::MoveLeaderRequest& request) {
  const std::optional<GroupId> group = FindBoundGroup(rpc);
  if (!group) return;
  NodeContext& node = rpc.node();
  const std::optional<GroupDetails> raft = node.view.DetailsOf(*group);
  if (!raft || !raft->leads)
    return rpc.Finish(ServerError(Code::kFailedPrecondition, "not leader"));
  const NodeId target(static_cast<std::uint32_t>(request.targetid()));
  if (target.value() != request.targetid() || !Contains(raft->configuration.incoming, target))
    return rpc.Finish(ServerError(Code::kFailedPrecondition, "bad leader transferee"));
  if (target != raft->leader) {
    rpc.Audit(api::TransferAction(rpc.name_space(), target));
    if (const std::optional<Error> error = api::TransferLeader(node, *group, target))
      return rpc.Fail(Code::kFailedPrecondition, *error);
  }
  AwaitLeader(rpc, *group, target, node.now.mono + node.settings.engine.request_timeout);
}

}  // namespace
}  // namespace etcd

std::vector<Method> EtcdMaintenanceMethods() {
  return {MethodOf<etcd::ServeSnapshot>("etcdserverpb.Maintenance.Snapshot", Access::kAdmin),
          MethodOf<etcd::ServeHashKv>("etcdserverpb.Maintenance.HashKV", Access::kRead),
          MethodOf<etcd::ServeDefragment>("etcdserverpb.Maintenance.Defragment", Access::kAdmin),
          MethodOf<etcd::ServeMoveLeader>("etcdserverpb.Maintenance.MoveLeader", Access::kAdmin)};
}

}  // namespace quorate::rpc
