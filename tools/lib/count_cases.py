#!/usr/bin/env python3
"""Prints `PASSED FAILED SKIPPED` for a run of `meson test`, then a line for each skip.

usage: count_cases.py TESTLOG_JSON REPORT_FOLDER
The name of each failed test and an excerpt of its output are written to REPORT_FOLDER/failures.
GoogleTest's cases count one by one. Any other test counts as one, plus the cases that Python's unittest skipped in it.
A test that ended badly without a report (it crashed) counts as one failure.
"""
import hashlib
import json
import pathlib
import re
import sys
import xml.etree.ElementTree as xml

EXCERPT_LINES = 15


def last_line(text):
    return (text or '').strip().rpartition('\n')[2]


def cases_of(report):
    """(passed, failed, names of the skipped) of one GoogleTest report; nothing if it cannot be read."""
    try:
        root = xml.parse(report).getroot()
    except (OSError, xml.ParseError):
        return 0, 0, []
    passed, failed, skipped = 0, 0, []
    for case in root.iter('testcase'):
        name = f'{case.get("classname")}.{case.get("name")}'
        if case.find('failure') is not None:
            failed += 1
        elif case.get('result') == 'completed':
            passed += 1
        elif case.get('result') == 'suppressed':
            skipped.append(f'{name} (disabled)')
        else:
            # The message follows a line with the place of GTEST_SKIP.
            reason = (case.findtext('skipped') or '').partition('\n')[2].strip()
            skipped.append(f'{name} ({reason})' if reason else name)
    return passed, failed, skipped


def whole_test(test):
    """The same for a test without such a report."""
    output = test.get('stdout', '')
    if test['result'] == 'SKIP':
        return 0, 0, [last_line(output) or 'all of it']
    summary = re.search(r'^Ran (\d+) tests? in .*\n\n(?:OK|FAILED) \(.*?skipped=(\d+)', output, re.MULTILINE)
    ran, skips = map(int, summary.groups()) if summary else (1, 0)
    return int(test['result'] in ('OK', 'EXPECTEDFAIL') and ran > skips), 0, [f'a case ({skips} of {ran} skipped)'] * skips


def describe_failure(test):
    """The test's name, and the part of its output that most likely names the cause."""
    lines = test.get('stdout', '').splitlines()
    first = next((number for number, line in enumerate(lines) if re.search(r': Failure$|^(FAIL|ERROR): ', line)), None)
    excerpt = lines[-EXCERPT_LINES:] if first is None else lines[first:first + EXCERPT_LINES]
    return ''.join([f'{test["name"].rpartition(" / ")[2]}: {test["result"]}\n', *(f'    {line[:200]}\n' for line in excerpt)])


def main(arguments):
    log, reports = arguments
    passed = failed = 0
    skipped = []
    failures = []
    for line in pathlib.Path(log).read_text(encoding='utf-8').splitlines():
        test = json.loads(line)
        command = ' '.join(word for word in test['command'] if not word.endswith('with_report.sh'))
        part = test['env'].get('GTEST_SHARD_INDEX', '')
        cases = cases_of(pathlib.Path(reports) / f'{hashlib.sha1(command.encode()).hexdigest()}{part}.xml')
        case_passed, case_failed, case_skipped = cases if any(cases) else whole_test(test)
        if test['result'] not in ('OK', 'EXPECTEDFAIL', 'SKIP') and case_failed == 0:
            case_failed = 1
        if case_failed:
            failures.append(describe_failure(test))
        passed += case_passed
        failed += case_failed
        skipped += [f'{test["name"].rpartition(" / ")[2]}: {case}' for case in case_skipped]
    (pathlib.Path(reports) / 'failures').write_text(''.join(failures), encoding='utf-8')
    print(passed, failed, len(skipped))
    for case in skipped:
        print(' '.join(case.split()))


if __name__ == '__main__':
    main(sys.argv[1:])
