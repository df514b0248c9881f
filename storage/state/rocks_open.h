// storage/state/rocks_open.h — the type in which RocksDB returns an opened database.
#pragma once
#include <memory>
#include <type_traits>
#include <utility>

namespace quorate {

template <class Db>
concept OpensIntoUniquePtr = requires(std::unique_ptr<Db>* db) {
  Db::Open({}, "", db);
};

// RocksDB 7 accepts only a raw pointer, and RocksDB 11 only a unique_ptr. `Db` is rocksdb::DB.
template <class Db>
using OpenedDb = std::conditional_t<OpensIntoUniquePtr<Db>, std::unique_ptr<Db>, Db*>;

// Takes ownership of either.
template <class Db>
std::unique_ptr<Db> OwnDb(OpenedDb<Db>& opened) {
  return std::unique_ptr<Db>(std::exchange(opened, nullptr));
}

}  // namespace quorate
