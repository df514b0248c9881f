// What a login opens on its connection, and when that ends: at RESET, at a login as another user, and when a reload of the
// users file takes away the grant that it needs. A login as the same user, which libraries repeat, ends nothing.
// A namespace that it has selected lasts as long as its name.
#include <utility>

#include "net/api/errors.h"
#include "net/resp/own_commands.h"
#include "net/resp/session.h"
#include "storage/backup/backup_views.h"

namespace quorate {

void Session::SetUser(std::shared_ptr<const User> user) {
  if (IsOtherUser(user.get())) {
    CloseAllOfLogin();
    state_.opened_by = user->name;
  }
  state_.user = std::move(user);
}

// Any command has ended the watch already.
void Session::CloseAllOfLogin() {
  DiscardTransaction(*this, [](const service::Result&, ValueWriter&) {});
  CloseBackup();
  node().service.JoinRestore(id_, RestoreId());
  state_.channels.clear();
  state_.patterns.clear();
}

void Session::OnUsersChanged() {
  if (state_.user == nullptr) return;
  state_.user = node().users == nullptr ? nullptr : node().users->Again(*state_.user);
  const std::string selected = NameOfSpace(node(), connection_.scope().group);
  Multi& multi = state_.multi;
  if (multi.is_open && WhyLacks(multi.access, selected)) multi.has_failed = true;
  // EXEC would reveal whether a watched key has changed. Without the guard it must not run either.
  if (connection_.is_watching() && WhyLacks(Access::kRead, selected)) multi.has_failed = true;
  if (WhyLacks(Access::kAdmin, state_.backup_namespace)) CloseBackup();
  if (WhyLacks(Access::kAdmin, state_.restore_namespace))
    node().service.JoinRestore(id_, RestoreId());
  if (IsStranger() && !(state_.channels.empty() && state_.patterns.empty())) {
    End();  // a subscriber sends no command that could tell it
    sessions_.woken.push_back(id_);
  }
  if (!watch_) return;
  if (const auto why = WhyLacks(Access::kRead, NameOfSpace(node(), watch_->group()))) {
    Fail(*why);
    DropWatch();
    sessions_.woken.push_back(id_);
  }
}

bool Session::awaits_namespace() const {
  const SelectedNamespace& selected = state_.selected;
  return !selected.name.empty() && selected.group == connection_.scope().group &&
         node().view.IsDropped(selected.group);
}

void Session::FollowReplacedNamespaces() {
  if (port_.kind != RespPort::Kind::kClient) return;  // Sentinel names the new port
  const NodeView& view = node().view;
  if (auto& login = state_.login_namespace; login && view.IsDropped(login->group))
    login->group = view.FindNamespace(login->name).value_or(login->group);
  if (!awaits_namespace()) return;
  const std::optional<GroupId> successor = view.FindNamespace(state_.selected.name);
  if (!successor) return;
  service::Scope scope = connection_.scope();
  scope.group = state_.selected.group = *successor;
  node().service.SetScope(id_, scope);
  // The versions of two namespaces can be equal by chance.
  state_.multi.has_lost_watches |= connection_.is_watching();
}

std::optional<Error> Session::WhyLacks(Access access, std::string_view name_space) const {
  return WhyForbidden(node(), state_.user.get(), access, name_space);
}

void Session::CloseBackup() {
  if (node().backups != nullptr) node().backups->Close(id_);
}

}  // namespace quorate
