// engine/request/eventual_requests.h — admits requests to a namespace's eventual era, which then owns them.
//
// Model: the node that received the request serves it, without a leader. The client's token names the writes that it
//   has seen, and the era waits until it holds them.
#pragma once
#include "engine/replica/era_table.h"
#include "engine/request/unreplicated_limit.h"

namespace quorate {

// Passes the request to the current era, or refuses it.
void AdmitEventual(ReplicaContext& context, EraTable& eras, UnreplicatedLimit& unreplicated,
                   const RaftEvents::Eventual& asked);
void RefuseEventual(ReplicaContext& context, const ClientRequest& request, Refusal refusal);
// Replies to the reads of an era. false: none of these is pending in one.
bool AnswerEventualReads(ReplicaContext& context, EraTable& eras, const Answered& answered);

}  // namespace quorate
