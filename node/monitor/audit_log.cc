#include "node/monitor/audit_log.h"

namespace quorate {

void LogAudit(Journal& journal, const api::AuditRecord& record) {
  const api::AuditedAction& action = record.action;
  journal.Say("audit.operation", {{"operation", action.operation},
                                  {"namespace", action.name_space},
                                  {"detail", action.detail},
                                  {"user", record.caller.user},
                                  {"address", record.caller.address},
                                  {"protocol", record.caller.protocol},
                                  {"outcome", record.outcome},
                                  {"why", record.why}});
  if (!record.may_be_applied) return;
  for (const api::LateLoss& loss : action.losses) {
    journal.Say("late.given_up", {{"namespace", loss.name_space},
                                  {"operation", action.operation},
                                  {"what", loss.what},
                                  {"how_to_save", loss.how_to_save}});
  }
}

}  // namespace quorate
