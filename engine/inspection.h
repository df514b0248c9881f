// engine/inspection.h — how a namespace stands, for whoever runs it.
//
// Model: whoever leads the namespace's log is asked, by way of any node: no entry is written, and nothing is promised by it.
//   Asked for before a switch it is the dry run; asked for again and again meanwhile it shows how the switch comes on, and
//   who keeps it from that.
// Units: see outlook.h and figures.h. Errors: nullopt for bytes that `Encode` would not have written.
// Sent: do not change the layout.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "engine/eventual/figures.h"
#include "engine/mode/outlook.h"

namespace quorate {

struct Inspection {
  NodeId leader;  // whose view this is
  SwitchOutlook outlook;
  std::optional<EraFigures> figures = {};  // of an eventual namespace
  friend bool operator==(const Inspection&, const Inspection&) = default;
};

// Why the request would be refused now, whatever epoch it names. Requires: the outlook is a leader's.
std::optional<SwitchStatus> WhyRefused(const SwitchMode& request, const SwitchOutlook& outlook);
// The dry run of a switch that leaves out these members.
Inspection Without(Inspection inspection, const NodeSet& absent);

std::string Encode(const Inspection& inspection);
std::optional<Inspection> DecodeInspection(std::string_view bytes);

}  // namespace quorate
