// The data commands of Redis that Quorate lacks, which get an error that explains why they are unknown.
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "net/resp/table.h"

namespace quorate {
namespace {

struct Family {
  const char* name;
  std::string_view commands;  // each between spaces
};

constexpr Family kUnsupportedFamilies[] = {
    {"lists",
     " blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush lpushx "
     "lrange lrem lset ltrim rpop "
     "rpoplpush rpush rpushx sort sort_ro "},
    {"commands on several sets",
     " sdiff sdiffstore sinter sintercard sinterstore smove sunion sunionstore "},
    {"random fields and members", " hrandfield spop srandmember "},
    {"TTLs of single fields",
     " hexpire hexpireat hexpiretime hgetex hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex "
     "httl "},
    {"sorted sets",
     " bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard "
     "zinterstore zlexcount zmpop zmscore "
     "zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem "
     "zremrangebylex zremrangebyrank "
     "zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion "
     "zunionstore "},
    {"streams",
     " xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup "
     "xrevrange xsetid xtrim "},
    {"pub/sub channels",
     " psubscribe publish pubsub punsubscribe spublish ssubscribe subscribe sunsubscribe "
     "unsubscribe "},
    {"geospatial indexes",
     " geoadd geodist geohash geopos georadius georadiusbymember geosearch geosearchstore "},
    {"HyperLogLogs", " pfadd pfcount pfmerge "},
};

}  // namespace

std::string UnsupportedText(std::string_view command) {
  constexpr std::size_t kMaxCommandBytes = 32;
  if (command.size() > kMaxCommandBytes || command.contains(' ')) return "";
  const std::string word = absl::StrCat(" ", absl::AsciiStrToLower(std::string(command)), " ");
  for (const Family& family : kUnsupportedFamilies) {
    if (family.commands.contains(word))
      return absl::StrCat(": Quorate stores strings, hashes and sets; ", family.name,
                          " are not supported");
  }
  return "";
}

}  // namespace quorate
