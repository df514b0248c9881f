#!/usr/bin/env python3
"""Which test runs each runbook of docs/operate. Fails if a section of those pages is not listed here, or a listed test is gone.

usage: runbook_index_test.py
"""
import pathlib
import re
import unittest

HERE = pathlib.Path(__file__).resolve().parent
DOCS = HERE.parents[1] / 'docs/operate'

# By page and heading: a file of this directory, or FILE:NAME for its tests whose names start with test_NAME.
# The tests run a node's command instead of systemd, podman and kubectl. None installs from source.
RUNBOOKS = {
    'alarms.md': {
        'Alarms': 'alarms_test.py',
        'Few inodes': 'inodes_test.py',
    },
    'backups.md': {
        'Backup files': 'runbooks_test.py:backup_and_restore backup_test.py',
        'Getting deleted keys back': 'operator_test.py:a_deleted_key copy_test.py',
        'An interrupted restore': 'restore_test.py:a_killed_restore restore_test.py:giving_up',
        'Copies of a data directory': 'runbooks_test.py:copy_a_directory service_test.py:backups',
        'Restoring all nodes': 'restore_test.py:restored_directories',
        'The wait after a start': 'start_wait_test.py',
        'An old copy in a running cluster': 'old_disk_test.py disk_copies_test.py start_wait_test.py',
        'Rehearse a restore beside production': 'runbooks_test.py:rehearse_a_restore disk_copies_test.py:a_drill',
        'Move a node or a cluster to new disks': 'runbooks_test.py:move_to_new_disks disk_copies_test.py:deleting_the_birth_file',
    },
    'clocks.md': {
        'Recovering from a wrong cluster time': 'clocks_and_settings_test.py:one_command_recovers',
        'A node that refuses eventual writes': 'runbooks_test.py:a_node_that_refuses_eventual_writes',
    },
    'disaster-recovery.md': {
        'After a contradiction': 'runbooks_test.py:after_a_contradiction disk_copies_test.py:the_last_holder',
        'Forcing a new cluster': 'runbooks_test.py:copy_a_directory runbooks_test.py:compare_survivors',
        'Starting from a backup file': 'runbooks_test.py:start_from_a_backup_file',
        'Every replica has lost its state': 'rebuild_test.py:the_same_key_of_compacted_logs rebuild_test.py:an_unrepairable',
        'Salvage': 'salvage_test.py rebuild_test.py:salvage runbooks_test.py:compare_survivors',
    },
    'disk-faults.md': {
        'Full disk': 'disk_full_test.py',
        'Space for a snapshot': 'repair_cost_test.py',
        'Slow and stalled disks': 'gray_disk_test.py shared_faults_test.py:slow_disks shared_faults_test.py:a_node_that_is_short',
        'Hung disk': 'hung_disk_test.py',
        **dict.fromkeys(['I/O errors', 'Failing compactions'], 'io_errors_test.py'),
    },
    'forked-log.md': dict.fromkeys(
        ['A forked log', '1. Copy the data directories', '2. Merge them', '3. Restore the namespace', '4. Replace the member'],
        'runbooks_test.py:a_forked_log'),
    'install.md': {
        'Package': 'package_test.sh deployment_test.py',
        'Containers': 'package_test.sh',
    },
    'kubernetes.md': {
        **dict.fromkeys(['Founding a cluster', 'Backups', 'Replacing a lost volume'], 'kubernetes_test.py:founding'),
        'Restarts': 'kubernetes_test.py:the_container_restarts',
        'Updates': 'kube_update_test.py',
    },
    'long-outages.md': {
        'Disk space without a majority': 'partition_space_test.py',
        'Backups without a quorum': 'no_quorum_test.py:a_lone_node',
        'Many restarts': 'many_restarts_test.py',
    },
    'lost-zone.md': {
        **dict.fromkeys(['A lost zone', '1. Prepare', '2. Switch to strong without the zone', '3. Write without a quorum',
                         '4. Bring the zones back', '5. Review the late list'], 'manual_test.py:a_lost_zone'),
        'Putting listed writes back': 'late_list_test.py',
        'If the zone does not return': 'late_writes_test.py:a_lost_member late_writes_test.py:a_lost_majority',
    },
    'members.md': {
        'Membership': 'runbooks_test.py:add_and_remove runbooks_test.py:replace_a runbooks_test.py:move runbooks_test.py:remove',
        'Refused and pending changes': 'availability_test.py:a_removal availability_test.py:a_pending '
                                       'shared_faults_test.py:a_lost_member',
        'Links that lose large packets': 'mtu_test.py',
        'Removed nodes': 'availability_test.py:a_removed_node',
        'Cluster identity': 'availability_test.py:a_node_of_another_cluster',
    },
    'monitoring.md': {
        'Monitoring': 'health_test.py promtool_test.py status_page_test.py',
        'Health check': 'health_test.py',
        'Audit log': 'operator_test.py:every_protocol',
    },
    'repair.md': {
        'Corruption': 'scrub_test.py:the_background_scrub scrub_test.py:a_store_that_cannot_be_opened',
        'When a bad read counts as damage': 'disk_fault_sweep_test.py io_errors_test.py',
        'Damage that cannot be repaired': 'runbooks_test.py:replace_a_corrupt_member io_errors_test.py',
        'Offline check': 'runbooks_test.py:replace_a_corrupt_member',
        'Damage on several nodes': 'rebuild_test.py',
        'State store rebuild': 'scrub_test.py:a_manifest scrub_test.py:the_background_scrub',
        'Old files': 'disk_fault_sweep_test.py io_errors_test.py:stores_that_were_set_aside',
        'Scrub': 'scrub_test.py:the_command',
        'Lost state store': 'repair_test.py:a_deleted_store repair_test.py:an_old_copy',
        'Replica divergence': 'repair_test.py:a_divergence runbooks_test.py:choose_among_replicas',
    },
    'secure-cluster.md': dict.fromkeys(
        ['1. Create certificates and users', '2. Start the nodes', '3. Write data and switch modes', '4. Replace a member'],
        'docs_test.py:the_secure_cluster'),
    'tls-and-passwords.md': {
        'Users': 'clients_test.sh passwords_test.py:a_reload',
        'Checking certificates': 'certificates_test.py:the_configuration_check',
        'Renewing certificates': 'certificates_test.py:sighup runbooks_test.py:change_the_certificate_authority',
        'Expired certificates': 'certificates_test.py:certificates_that_expire certificates_test.py:no_node_is_safe',
        'Rotating the peer secret': 'secret_rotation_test.py:three_rolling_restarts',
        'Password hashes': 'passwords_test.py:both_kinds_of_hash passwords_test.py:a_reload',
        'Secret and password files': 'passwords_test.py:the_command_line_reads passwords_test.py:members_connect_however',
    },
    'upgrades.md': {
        'Upgrades': 'upgrade_test.py:rolling_upgrade restart_under_load_test.py:a_restarted_node',
        'Full stop': 'fixtures_test.py first_boot_test.py upgrade_test.py:it_is_a_partition',
        'Rolling back': 'upgrade_test.py:rollback',
        'The Kubernetes manifest of 0.2.0': 'kube_update_test.py',
        'Changing settings': 'runbooks_test.py:change_a_setting',
    },
}
# Pages and sections that have no steps of their own to follow.
REFERENCE_PAGES = ['admin-api.md', 'cluster-performance.md', 'production.md', 'promises.md']
REFERENCE_SECTIONS = {
    'alarms.md': ['Alarms and exit codes', 'Exit codes'],
    'backups.md': ['Backups and restores', 'What is promised', 'What a backup holds'],
    'clocks.md': ['Clocks'],
    'disaster-recovery.md': ['Disaster recovery', 'The report', 'What damage costs', 'Limits'],
    'disk-faults.md': ['Disk faults'],
    'install.md': ['Installation', 'From source'],
    'kubernetes.md': ['Kubernetes'],
    'long-outages.md': ['Long outages', 'What an absence costs', 'What to watch', 'When the member returns'],
    'members.md': ['Host names and unreachable peers'],
    'monitoring.md': ['Readiness'],
    'repair.md': ['Repair'],
    'secure-cluster.md': ['Set up a secure cluster', 'On separate machines'],
    'storage.md': ['Storage and memory', 'Log size', 'Members that lag', 'When the logs exceed the budget', 'Memory and compression',
                   'Choosing disks', 'Cache size', 'Write buffer and compression', 'Space after deletes', 'Open files'],
    'tls-and-passwords.md': ['Users, certificates and passwords', 'Authentication and TLS', 'Trust anchors'],
    'upgrades.md': ['Data of earlier releases', 'Long revisions of 0.3.0', 'Cluster version', 'Version 8'],
}


def headings(page):
    prose = re.sub(r'^```.*?^```$', '', page.read_text(encoding='utf-8'), flags=re.MULTILINE | re.DOTALL)
    return re.findall(r'^#+ +(.*)$', prose, re.MULTILINE)


class RunbookIndexTest(unittest.TestCase):
    def test_every_section_is_a_tested_runbook_or_reference(self):
        found = {(page.name, heading) for page in DOCS.glob('*.md') if page.name not in REFERENCE_PAGES for heading in headings(page)}
        listed = {(page, heading) for table in (RUNBOOKS, REFERENCE_SECTIONS) for page in table for heading in table[page]}
        self.assertEqual(found, listed, 'list each heading in RUNBOOKS with its test, or in REFERENCE_SECTIONS')

    def test_every_listed_test_exists(self):
        for test in {test for page in RUNBOOKS.values() for tests in page.values() for test in tests.split()}:
            with self.subTest(test):
                file, _, name = test.partition(':')
                text = (HERE / file).read_text(encoding='utf-8')
                self.assertTrue(not name or f'def test_{name}' in text)


if __name__ == '__main__':
    unittest.main()
