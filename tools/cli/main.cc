// quorate: the command line.
#include <algorithm>
#include <cstdio>

#include "tools/cli/help.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

bool AsksForHelp(const std::vector<std::string>& words) {
  const auto end = std::find(words.begin(), words.end(), "--");
  // A short one may be a value.
  return words[0] == "help" || words[0] == "-h" || (words.size() == 2 && words[1] == "-h") ||
         std::find(words.begin(), end, "--help") != end;
}

int Help(std::vector<std::string> words) {
  std::erase_if(words, [](const std::string& word) {
    return word == "help" || word == "-h" || word == "--help";
  });
  const HelpTopic* const topic = FindTopic(words);
  std::fputs((topic == nullptr ? HelpOfAll() : HelpOf(*topic)).c_str(), stdout);
  return topic == nullptr && !words.empty() && words[0] != "dev" && words[0] != "ns" ? kUsage
                                                                                     : kDone;
}

int Run(const std::string& verb, Args args, Form form) {
  if (verb == "dev") return RunDev(std::move(args), form);
  if (verb == "verify") return RunVerify(std::move(args), form);
  if (verb == "ns") return RunSpaces(std::move(args), form);
  if (verb == "members") return RunMembers(std::move(args), form);
  if (verb == "clock") return RunClock(std::move(args), form);
  if (verb == "copy") return RunCopy(std::move(args), form);
  if (verb == "backup") return RunBackup(std::move(args), form);
  if (verb == "import") return RunImport(std::move(args), form);
  if (verb == "restore") return RunRestore(std::move(args), form);
  if (verb == "bench") return RunBenchmark(std::move(args), form);
  if (verb == "status") return RunStatus(std::move(args), form);
  if (verb == "health") return RunHealth(std::move(args), form);
  if (verb == "scrub") return RunScrub(std::move(args), form);
  if (verb == "watch") return RunWatchVerb(std::move(args), form);
  if (verb == "get" || verb == "put" || verb == "del" || verb == "range")
    return RunData(verb, std::move(args), form);
  if (verb != "version" && verb != "--version") throw Usage("unknown command \"" + verb + "\"");
  args.End();
  PrintVersion(form);
  return kDone;
}

int Tell(const Failure& failure, const std::vector<std::string>& words, Form form) {
  const HelpTopic* const topic = FindTopic(words);
  std::string text = failure.what();
  if (failure.code() == kUsage)
    text += "; see " + Quoted(topic == nullptr ? "help" : "help " + std::string(topic->name));
  PrintError(text, failure.code(), form);
  return failure.code();
}

int Main(const std::vector<std::string>& words) {
  if (words.empty()) {
    std::fputs(HelpOfAll().c_str(), stderr);
    return kUsage;
  }
  if (AsksForHelp(words)) return Help(words);
  Args args({words.begin() + 1, words.end()});
  Form form = Form::kPeople;
  try {
    if (args.Has("--json")) form = Form::kJson;
    return Run(words[0], std::move(args), form);
  } catch (const Failure& failure) {
    return Tell(failure, words, form);
  }
}

}  // namespace
}  // namespace quorate::cli

int main(int argc, char** argv) {
  const int code = quorate::cli::Main({argv + 1, argv + argc});
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return code;
  std::perror("quorate: cannot write the output");
  return quorate::cli::kNoOutput;
}
