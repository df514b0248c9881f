#!/usr/bin/env python3
"""docs/reference/log-events.md is up to date, and its generator rejects what it cannot document."""
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / 'tools' / 'lib'))
import log_event_texts  # noqa: E402
import log_events  # noqa: E402


def rows(source: str, *described: str, path: str = 'node/a.cc') -> list[str]:
    """The rows of the page for one source file."""
    page = log_events.page_of({path: source}, {'Heading': {event: ('Meaning.', 'Action.') for event in described}})
    return [line.removesuffix(' | Meaning. | Action. |') for line in page.splitlines() if line.endswith('| Action. |')]


class LogEventsTest(unittest.TestCase):
    maxDiff = None

    def test_the_page_is_up_to_date(self) -> None:
        self.assertEqual(log_events.PAGE.read_text(encoding='utf-8'),
                         log_events.page_of(log_events.read_sources(), log_event_texts.SECTIONS),
                         'regenerate it: tools/lib/log_events.py > docs/reference/log-events.md')

    def test_an_event_without_a_description_fails(self) -> None:
        with self.assertRaisesRegex(log_events.LogEventError, r'node/a\.cc:2: event a\.new has no description'):
            rows('log.Say("a.old");\nlog->Say(is_old ? "a.old" : "a.new");', 'a.old')

    def test_an_empty_description_fails(self) -> None:
        with self.assertRaisesRegex(log_events.LogEventError, r'event a\.new has no description'):
            log_events.page_of({'node/a.cc': 'log.Say("a.new");'}, {'Heading': {'a.new': ('', '')}})

    def test_a_description_without_an_event_fails(self) -> None:
        with self.assertRaisesRegex(log_events.LogEventError, r'no source in node/ logs a\.gone'):
            rows('log.Say("a.old");  // log.Say("a.gone");', 'a.old', 'a.gone')

    def test_a_call_with_an_unknown_name_fails(self) -> None:
        for source in ('log.Say(name);', 'log.Say(event, fields);', 'log.Say("a." + kind);', 'log.Say(NameOf("a.b"));',
                       'log.Say(x ? "a.b" : name);', 'log.Say(x ? name : "a.b");', 'log.Say(prefix + (x ? "a.b" : "a.b"));',
                       'auto say = &Journal::Say;'):
            with self.subTest(source), self.assertRaisesRegex(log_events.LogEventError, r'a\.cc:1: cannot determine the event name'):
                rows(source, 'a.b')

    def test_a_call_with_unknown_fields_fails(self) -> None:
        for source in ('log.Say("a.b", fields);', 'log.Say("a.b", {field});', 'log.Say("a.b", {{"x", 1}, {name, 2}});'):
            with self.subTest(source), self.assertRaisesRegex(log_events.LogEventError, 'cannot determine the field names'):
                rows(source, 'a.b')

    def test_values_and_comments_are_not_taken_for_fields_or_calls(self) -> None:
        source = r'''/* Say(x) */ text = R"x(" Say(y) )x";
                     log.Say(a == B::kC ? "a.b" : "a.c", {{"ms", ns / 1'000}, {"why", Cat("}, {\"no\", ", '"', F{"no", 1})}});'''
        self.assertEqual(rows(source, 'a.b', 'a.c'), ['| `a.b` | `ms`, `why`', '| `a.c` | `ms`, `why`'])

    def test_a_field_of_only_some_calls_is_in_parentheses(self) -> None:
        self.assertEqual(rows('log.Say("a.b", {{"x", 1}}); log.Say("a.b", {{"y", 2}, {"x", 1}});', 'a.b'), ['| `a.b` | `x`, (`y`)'])

    def test_the_loggers_own_events_are_found(self) -> None:
        source = 'void Journal::Say(std::string_view event, Fields fields) { Write("a.b", {{"x", 1}}); Write(event, fields); }'
        self.assertEqual(rows(source, 'a.b', path=log_events.LOGGER), ['| `a.b` | `x`'])


if __name__ == '__main__':
    unittest.main()
