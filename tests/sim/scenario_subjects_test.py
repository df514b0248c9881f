#!/usr/bin/env python3
"""Each standard scenario generates all operations of its subjects, and sends some of its pipelines through the real protocols.

usage: scenario_subjects_test.py
"""
import json
import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SINGLE = 'workload.ops.'
PIPELINED = 'workload.connections.ops.'


def named(prefix, names):
    return {prefix + name for name in names.split()}


READS = named(SINGLE, 'get stale_get range')
EXPIRY = READS | named(SINGLE, 'expiring_put set_expiry')
EVENTUAL = EXPIRY | named(SINGLE, 'put delete batch')
KEYS = EVENTUAL | named(SINGLE, 'cas cas_version put_if_absent increment')
REFRESHES = named(PIPELINED, 'set set_many get_and_write expire delete multi')
WRITES = REFRESHES | named(PIPELINED, 'set_if increment append write transaction')
COMMANDS = WRITES | named(PIPELINED, 'get count watch wait read')
PROCEDURES = named(PIPELINED, 'procedure watch')
HISTORY = named(PIPELINED, 'configure_history history_write history_if history_read history_erase compact')
LEASES = named(PIPELINED, 'configure_history history_write grant_lease renew_lease revoke_lease')
STREAMS = named(PIPELINED, 'watch_stream')

# Operations, and the scenarios whose subject they belong to.
SUBJECTS = [
    (READS, 'cold_reads pairs'),
    (EXPIRY, 'long_timers'),
    (EVENTUAL, 'clock_far_ahead clock_far_off copied_rows deletes_in_parts eventual eventual_clocks_an_hour_off long_absences other_rows '
               'forks forks_spread restores isolated_writers unreachable_writes '
               'quiet replaced_eventual_members switches_cut_off switches_hurried switches_late_words switches_lose_nodes switches_missed'),
    (KEYS, 'quotas sessions switches tiny_limits ttls_and_clocks upgrades swarm'),
    (REFRESHES, 'refreshes'),
    (named(SINGLE, 'put delete expiring_put'), 'costs_budget costs_idle costs_load costs_outage'),
    (named(PIPELINED, 'set get delete'), 'like_commands'),
    (named(SINGLE, 'get range put delete set_expiry'), 'restored_refreshes'),
    (WRITES | PROCEDURES, 'history procedures watches'),
    (COMMANDS, 'connections connections_upgrade slow_applies swarm'),
    (PROCEDURES, 'connections slow_procedures swarm'),
    (HISTORY, 'busy_watches cold_requests history long_reads swarm'),
    (LEASES, 'history lease_outages long_timers swarm'),
    (STREAMS, 'busy_watches history long_timers watches swarm'),
    (named(SINGLE, 'transfer'), 'careless_operator deaf_leaders transfers'),
    (named(SINGLE, 'drop_namespace'), 'namespaces replaced_members'),
    (named(SINGLE, 'switch_mode'), 'switches switches_hurried'),
    (named(SINGLE, 'expiring_put'), 'sessions_with_a_member_down'),
    (KEYS | named(SINGLE, 'switch_mode clear_late_writes'), 'fallback late_writes'),
    (named(SINGLE, 'allow_fallback deny_fallback start_fallback'), 'fallback'),
    (named(SINGLE, 'get put delete expiring_put set_expiry put_if_absent'), 'fallback_sessions'),
    (named(SINGLE, 'get put delete'), 'fallback_restarts'),
    (named(SINGLE, 'set_quota'), 'quotas'),
    (REFRESHES | named(PIPELINED, 'fields') | named(SINGLE, 'lww_hashes'), 'connections hashes swarm'),
    (named(PIPELINED, 'fields'), 'connections_upgrade'),
    (set(), 'locks'),  # lock clients have no weights
    (named(SINGLE, 'replace_member'), 'careless_operator replaced_eventual_members replaced_members'),
    (READS, 'aimed'),  # its generator draws the other operations
    # Their subject is a fault below the state machine, where all writes are alike.
    (named(SINGLE, 'put'), 'clocks closed_connections crashes damaged_disks damaged_tails disks diverged_replicas far_follower_under_load '
                           'gray_disks hot_keys_with_a_member_down late_snapshots lost_maps maps membership old_disks '
                           'partitions slow_links snapshots torn_writes wide damaged_files damaged_states damaged_truncations '
                           'shared_faults rebuilt_states equal_disks late_damage late_forks'),
]

# docs_test keeps this page equal to the schema.
REFERENCE = (ROOT / 'docs/reference/simulator-reference.md').read_text(encoding='utf-8')
DEFAULTS = {key: int(weight) for key, weight in re.findall(r'^\| `(workload\.(?:connections\.)?ops\.\w+)` \| `(\d+)`', REFERENCE, re.M)}
FILES = {file.stem: file for suite in ('smoke', 'nightly') for file in (ROOT / 'scenarios' / suite).glob('*.json')}
WORKLOADS = {name: json.loads(file.read_text(encoding='utf-8')).get('workload', {}) for name, file in FILES.items()}


def may_be_positive(value):
    if isinstance(value, dict):
        return value.get('off', 0) < 1 and max(value.get('swarm') or value['one_of']) > 0
    return value > 0


def generated(workload):
    operations = set()
    for prefix, section in ((SINGLE, {'clients': 1, **workload}), (PIPELINED, workload.get('connections', {}))):
        weights = {prefix + name: weight for name, weight in section.get('ops', {}).items()} or DEFAULTS
        if may_be_positive(section.get('clients', 0)):
            operations |= {key for key, weight in weights.items() if key.startswith(prefix) and may_be_positive(weight)}
    return operations


class ScenarioSubjectsTest(unittest.TestCase):
    def test_a_scenario_generates_all_operations_of_its_subjects(self):
        for operations, names in SUBJECTS:
            for name in names.split():
                with self.subTest(name):
                    self.assertEqual(operations - generated(WORKLOADS[name]), set())

    def test_every_scenario_has_a_subject(self):
        self.assertEqual(set(WORKLOADS), {name for _, names in SUBJECTS for name in names.split()}, 'add it to SUBJECTS')

    def test_every_operation_has_a_subject(self):
        self.assertEqual(set(DEFAULTS), {key for operations, _ in SUBJECTS for key in operations}, 'add it to SUBJECTS')

    def test_a_scenario_about_pipelines_uses_their_protocols(self):
        for operations, names in SUBJECTS:
            for protocol, expressed in (('redis', COMMANDS), ('etcd', HISTORY | LEASES | STREAMS)):
                for name in names.split() if operations & expressed else []:
                    with self.subTest(name, protocol=protocol):
                        self.assertTrue(may_be_positive(WORKLOADS[name].get(protocol, 0)))

    def test_an_operation_without_a_weight_or_a_client_is_not_generated(self):
        workload = {'ops': {'put': 1, 'get': 0, 'cas': {'swarm': [1, 2], 'off': 1}}, 'connections': {'ops': {'set': 1}}}
        self.assertEqual(generated(workload), named(SINGLE, 'put'))


if __name__ == '__main__':
    unittest.main()
