// node/node.h — one node of a cluster: the engine's host between real disks, sockets and clocks.
//
// Model: a single loop. A turn takes what has come in, hands it to the host, lets frames leave and the log sync begin, and
//   does the state machines' work meanwhile. Disks have threads of their own and wake the loop. It is the same `Host` that
//   the simulator drives.
// Ends: by SIGTERM or SIGINT it refuses new clients, hands over what it leads, answers what is under way, and returns 0, after
//   ten seconds at the latest. When its own disk fails it stops serving, says why, and returns another code.
// Threads: one, but for those of the stores.
#pragma once
#include <memory>

#include "absl/status/statusor.h"
#include "engine/host.h"
#include "engine/service/host_view.h"
#include "engine/service/service.h"
#include "node/authenticator.h"
#include "node/background_reads.h"
#include "node/background_worker.h"
#include "node/client_memory.h"
#include "node/contradiction_file.h"
#include "node/credential_watch.h"
#include "node/disk_watch.h"
#include "node/flush_trigger.h"
#include "node/grpc/server.h"
#include "node/history_flush_trigger.h"
#include "node/http/admin.h"
#include "node/journal.h"
#include "node/map_flusher.h"
#include "node/member_book.h"
#include "node/monitor/alarm_log.h"
#include "node/monitor/etcd_metrics.h"
#include "node/monitor/monitor.h"
#include "node/peers.h"
#include "node/poller.h"
#include "node/real_process.h"
#include "node/resp/server.h"
#include "node/round_runner.h"
#include "node/scrubber.h"
#include "node/set_aside_watch.h"
#include "node/settings.h"
#include "node/shutdown_timer.h"
#include "node/state_damage_watch.h"
#include "node/state_read_watch.h"
#include "node/stores.h"
#include "node/supervisor.h"
#include "node/trust.h"
#include "storage/backup/backup_views.h"
#include "storage/log/threaded_log.h"

namespace quorate {

class Node {
 public:
  // Opens the stores and the ports; nothing is said to anybody before `Run`. The boot's number will exceed `after`.
  static absl::StatusOr<std::unique_ptr<Node>> Start(const Settings& settings, Journal& journal,
                                                     Supervisor& supervisor,
                                                     const ShutdownTimer& shutdown,
                                                     BootNumber after);
  // Serves until a signal comes or the disk fails. Returns the process's exit code, or `kRestart`.
  int Run(ShutdownTimer& shutdown, DamageProof& proof);
  // A new node in its place would find states that this one cannot use, or may read right what this one has read wrong.
  static constexpr int kRestart = -1;
  // Or the peers need it to have a greater boot number than this one; 0: they do not.
  BootNumber later_boot() const { return peers_.links().later_boot(); }
  // Cancels a rebuild of the state store and the writes that it holds back, which the stores' threads would wait for.
  ~Node() { stores_.map_disk->StopRebuilding(); }

 private:
  struct Ports {
    std::vector<Fd> peers;
    std::vector<RespListener> clients;
    std::vector<Fd> admin;
    std::vector<Fd> grpc;  // empty if there is none
    std::vector<Poller> io_pollers;
  };
  Node(const Settings& settings, Journal& journal, Supervisor& supervisor, Poller poller,
       Stores stores, Trust trust, Ports& ports, BootNumber after);

  void Turn();
  // Logs why the links keep this boot from running, and returns the result of `Run`. nullopt: they do not.
  std::optional<int> ReportOtherBoot(ShutdownTimer& shutdown);
  // Logs why the host has stopped, and returns the result of `Run`.
  int ReportStop(DamageProof& proof);
  void FollowSuspicion(DamageProof& proof);
  void FollowLogRepair();
  // Everything that the engine hears of goes through here.
  void Feed(const Input& input);
  std::string Metrics();
  ProcessFacts ReadFacts() const;
  Gauges ReadGauges();
  std::map<NodeId, PeerGauges> ReadPeerGauges() const;
  void FollowMembers();
  void Reload();
  void ReadUsersAgain();
  void TakeFromStores();
  void LookAtStateStore();
  void UpdateLinks();
  AppliedWork AppliedSoFar() const;
  void ReportFlushes();
  void TakeFromPeers();
  void OnFrame(FrameReceived frame);
  // Returns how many peers it was sent to.
  std::size_t SendNotice(NodeId to, std::string bytes);
  void TakeFromClients();
  void AnswerClients();
  void LogClusterChanges();
  void UpdateMarks();
  void Work();
  void ReportBacklog();
  MonoTime NextTimer() const;
  bool LeadsAnything() const;
  bool KnowsAllLeaders() const;
  void HandOver(int signal);

  const Settings settings_;
  Journal& journal_;
  Supervisor& supervisor_;
  Now now_;
  Poller poller_;
  Stores stores_;
  const Recovered boot_from_;
  Trust trust_;
  CredentialWatch credentials_{settings_, trust_, poller_.wake_fd()};
  std::optional<Users> users_;
  Authenticator authenticator_{journal_, now_, poller_.wake_fd()};
  BackgroundWorker file_worker_{
      poller_.wake_fd()};  // updates the small files of the data directory
  MemberBook members_;
  ContradictionFile contradictions_{settings_.data, boot_from_, journal_, file_worker_};
  DiskWatch disk_;
  ThreadedLog log_;
  MapFlusher flusher_;
  std::vector<MapStore::FinishedFlush> unreported_flushes_;
  FlushTrigger flush_trigger_;
  HistoryFlushTrigger history_flush_trigger_;
  BackgroundReads reads_{*stores_.map_kv, *stores_.map_gaps, poller_.wake_fd()};
  StateDamageWatch state_damage_{stores_, journal_};
  StateReadWatch state_reads_{settings_, stores_, journal_, poller_.wake_fd()};
  SetAsideWatch set_aside_{settings_, stores_, journal_, poller_.wake_fd()};
  Scrubber scrubber_{settings_, journal_, now_, {log_, *stores_.map_disk}, poller_.wake_fd()};
  Peers peers_;
  Counters counters_;
  Monitor monitor_{settings_, journal_};
  EtcdMetrics etcd_metrics_;
  service::Service service_;
  Host host_;
  const std::unique_ptr<const NodeView> view_ = ViewOf(host_, now_);
  BackupViews backups_{*view_};
  BackgroundWorker client_worker_{poller_.wake_fd()};  // runs the long jobs of protocols
  RoundRunner round_runner_{poller_.wake_fd()};
  RealProcess process_{settings_, users_, authenticator_, scrubber_};
  NodeContext context_;
  ClientMemory client_memory_{journal_, settings_.client_memory_mb};
  ClientSockets sockets_;
  RespServer clients_;
  std::unique_ptr<Admin> admin_;
  rpc::Server grpc_;
  AlarmLog alarm_log_{journal_};
  std::optional<MonoTime> scrub_again_at_;  // set by the first scrub for a suspicion
  ClusterVersion logged_version_;
  bool logged_skew_ = false;
  bool is_repairing_log_ = false;
  bool may_have_damaged_segments_ = true;
  bool has_sent_notice_ = false;            // in this iteration
  std::optional<PersistSeq> recovered_by_;  // the last write of the recovery from a copy or restore
  bool is_original_ = false;  // that write is durable, and the marks of a copy are removed
  std::uint32_t stored_restores_ = stores_.restored.restores;
  bool is_known_ = false;  // the boot record is durable, and peers may hear of this node
};

}  // namespace quorate
