// tests/fuzz/resp_fuzz.cc — what clients send: requests, and the commands in them, all the way to the rows.
//
// Promises: whatever comes is answered or waits for more; it makes no difference in which pieces it comes; nothing is left
// under way.
#include "tests/fuzz/fuzz.h"
#include "tests/node/test_client.h"

namespace quorate::fuzz {

namespace {

// Both nodes have clocks of their own, which run on with each question; a scan's cursor begins with the date.
bool TellsTheTime(std::string_view bytes) {
  std::string upper(bytes);
  for (char& c : upper) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  for (const char* word : {"TIME", "TTL", "EX", "PX", "SCAN", "INFO", "LIST", "NS."}) {
    if (upper.find(word) != std::string::npos) return true;
  }
  return false;
}

}  // namespace

std::vector<std::string> Examples() {
  std::vector<std::string> examples = {
      "PING\r\nSET a 1\r\nINCR a\r\nGET a\r\n",
      "HELLO 3\r\nCOMMAND DOCS get\r\nCLIENT LIST\r\nINFO\r\n",
      "MULTI\r\nSET a 1\r\nMGET a b\r\nEXEC\r\n",
      "WATCH a b\r\nMULTI\r\nDEL a\r\nDISCARD\r\nUNWATCH\r\n",
      "NS.CREATE carts eventual\r\nNS.USE carts\r\nSET a 1\r\nNS.MODE carts strong "
      "CHECK\r\nNS.LIST\r\n",
      "SCAN 0 MATCH a* COUNT 5\r\nKV.RANGE a z LIMIT 3 KEYSONLY\r\n",
      "HSET h a 1 b 2\r\nHINCRBY h a 5\r\nHMGET h a a c\r\nHDEL h b\r\nHGETALL h\r\n",
      "SADD s 2 1 x\r\nSREM s x\r\nSMEMBERS s\r\nSSCAN s 0 MATCH [12]*\r\nHLEN s\r\n",
      "SADD s 2 1\r\nSMOVE s t 1\r\nSUNIONSTORE u s t\r\nSINTERCARD 2 u s\r\nSPOP u 1\r\n",
  };
  const std::vector<std::vector<std::string_view>> requests = {
      {"SET", "key", "value", "EX", "100", "NX", "GET"},
      {"MSET", "a", "1", "b", "2"},
      {"EXPIRE", "a", "100", "GT"},
      {"SET", "key", "\r\n$5\r\n", "IFEQ", "x"},
      {"AUTH", "ann@carts", "secret"},
      {"GETEX", "a", "PXAT", "9000000000000"},
  };
  for (const auto& request : requests) WriteRequest(request, examples.emplace_back());
  return examples;
}

bool Try(std::string_view bytes) {
  TestClient whole;
  const std::string replies = whole.Send(bytes);
  TestClient in_pieces;
  std::string same = in_pieces.Send(bytes.substr(0, bytes.size() / 2));
  same += in_pieces.Send(bytes.substr(bytes.size() / 2));
  REQUIRE(whole.session().connection().is_idle() && in_pieces.session().connection().is_idle());
  REQUIRE(replies == same || TellsTheTime(bytes));
  RespReply reply;
  std::string_view rest = replies;
  while (!rest.empty()) {
    const absl::StatusOr<std::size_t> size = ParseReply(rest, reply);
    REQUIRE(size.ok() && *size > 0);
    rest.remove_prefix(*size);
  }
  return !replies.empty() && !replies.starts_with("-ERR Protocol") &&
         !replies.starts_with("-ERR unknown");
}

}  // namespace quorate::fuzz
