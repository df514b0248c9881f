// node/monitor/audit_log.h — logs the destructive and administrative operations of all protocols (net/api/audit.h).
#pragma once
#include "net/api/audit.h"
#include "node/journal.h"

namespace quorate {

void LogAudit(Journal& journal, const api::AuditRecord& record);

}  // namespace quorate
