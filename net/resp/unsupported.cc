// The commands of Redis that Quorate lacks, which get an error that explains why they are unknown.
//
// phpredis returns false for an error that starts with ERR, and frameworks ignore that, so a write would be lost silently. It throws
// for UNSUPPORTED. So a request that Redis would run, and Quorate refuses, must not get ERR if it can cost a write.
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "net/resp/table.h"

namespace quorate {
namespace {

struct Family {
  const char* name;
  std::string_view commands;  // each between spaces; "json." stands for all that start so
};

constexpr Family kUnsupportedFamilies[] = {
    {"lists",
     " blmove blmovem blmpop blpop brpop brpoplpush lindex linsert llen lmove lmovem lmpop lpop "
     "lpos lpush lpushx "
     "lrange lrem lset ltrim rpop "
     "rpoplpush rpush rpushx sort sort_ro "},
    {"TTLs of single fields",
     " hexpire hexpireat hexpiretime hgetex hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex "
     "httl saddex sexpire sexpireat sexpiretime spersist spexpire spexpireat spexpiretime spttl "
     "sttl "},
    {"sorted sets",
     " bzmove bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby zinter "
     "zintercard "
     "zinterstore zlexcount zmove zmovemember zmpop zmscore "
     "zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem "
     "zremrangebylex zremrangebyrank "
     "zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion "
     "zunionstore "},
    {"streams",
     " xack xackdel xadd xautoclaim xcfgset xclaim xdel xdelex xgroup xidmprecord xinfo xlen xnack "
     "xpending xrange xread xreadgroup "
     "xrevrange xsetid xtrim "},
    {"pub/sub channels",
     " psubscribe publish pubsub punsubscribe spublish ssubscribe subscribe sunsubscribe "
     "unsubscribe "},
    {"geospatial indexes",
     " geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro "
     "geosearch geosearchstore "},
    {"HyperLogLogs", " pfadd pfcount pfdebug pfmerge "},
    {"arrays",
     " arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget "
     "armset arnext arop arring arscan arseek arset "},
    {"vector sets",
     " vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr "
     "vsim "},
    {"bit fields, bit searches and commands on several strings",
     " bitfield bitfield_ro bitop bitpos lcs "},
    {"these commands of later Redis and Valkey releases",
     " delex delifeq digest hgetdel himport increx msetex sdiffcard sunioncard "},
    {"Redis's encodings and dumps", " dump migrate object restore restore-asking "},
    {"moves between databases", " move swapdb "},
    {"functions", " fcall fcall_ro function "},
    {"modules", " bf. cf. cl. cms. ft. graph. json. tdigest. topk. ts. "},
};

// These change no key. Libraries and tools send them to find out what a server can do, and some expect "ERR unknown command".
constexpr std::string_view kProbedCommands =
    " acl asking bgrewriteaof bgsave cluster debug failover ft._list lastsave latency lolwut "
    "memory module monitor psubscribe pubsub punsubscribe replicaof role save sentinel slaveof "
    "slowlog ssubscribe subscribe sunsubscribe unsubscribe waitaof ";

bool IsListed(std::string_view list, std::string_view command) {
  constexpr std::size_t kMaxCommandBytes = 32;
  if (command.size() > kMaxCommandBytes || command.contains(' ')) return false;
  const std::string word = absl::StrCat(" ", absl::AsciiStrToLower(std::string(command)));
  const std::size_t dot = word.find('.');
  return list.contains(word + " ") ||
         (dot != std::string::npos && list.contains(word.substr(0, dot + 1) + " "));
}

}  // namespace

std::string UnsupportedText(std::string_view command) {
  for (const Family& family : kUnsupportedFamilies) {
    if (IsListed(family.commands, command))
      return absl::StrCat(": Quorate stores strings, hashes and sets; ", family.name,
                          " are not supported");
  }
  return "";
}

const char* CodeOfUnknown(std::string_view command, CommandPlace place) {
  const bool is_unsupported = IsListed(kProbedCommands, command)
                                  ? place == CommandPlace::kInTransaction
                                  : !UnsupportedText(command).empty();
  return is_unsupported ? "UNSUPPORTED" : "ERR";
}

}  // namespace quorate
