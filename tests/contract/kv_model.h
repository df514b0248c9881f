// tests/contract/kv_model.h — the rows that a store should hold after some batches.
#pragma once
#include <map>
#include <string>
#include <variant>

#include "storage/kv.h"

namespace quorate::kv_model {

using Model = std::map<std::string, std::string>;

inline Model After(Model model, const KvBatch& batch) {
  for (const KvChange& change : batch) {
    if (const auto* const put = std::get_if<KvPut>(&change)) model[put->key] = put->value;
    if (const auto* const erase = std::get_if<KvDelete>(&change)) model.erase(erase->key);
    if (const auto* const range = std::get_if<KvDeleteRange>(&change))
      model.erase(model.lower_bound(range->from), model.lower_bound(range->to));
  }
  return model;
}

}  // namespace quorate::kv_model
