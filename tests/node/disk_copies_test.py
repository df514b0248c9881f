#!/usr/bin/env python3
"""A copy of a data directory harms neither its cluster nor its data. The nodes have default settings, unless a test names one.

usage: disk_copies_test.py QUORATE QUORATE_NODE MOCK_CLOCK
"""
import os
import pathlib
import shutil
import signal
import struct
import sys
import unittest
from unittest import mock

import common
from admin_api import alarms, get, metrics, move_leader, wait_until_ready
from common import wait_until
from local_cluster import Cluster, Error
from old_disk_case import ACKNOWLEDGED, NODE, PORT, ClusterCase

MOCK_CLOCK = pathlib.Path(sys.argv.pop(1)).resolve()
ALARMS_OF_COPIES = {'old_disk', 'writes_may_be_missing', 'contradicted', 'duplicate_node'}


class CopiedFilesTest(ClusterCase):
    """A node notices by itself that its files are copies, and then completes no majority."""

    def test_a_copy_waits_for_the_only_member_with_the_writes(self):
        self.cluster.stop(2)
        self.copy_files(3)
        self.start(3)
        self.acknowledge_writes(1)
        for node in (1, 3):
            self.cluster.stop(node)
        self.restore(3)
        for end in (self.cluster.stop, self.cluster.kill):  # neither makes the copy an original
            self.cluster.start(NODE, 3)
            wait_until(lambda: self.has_alarm(3, 'old_disk'), 'node 3 raises the alarm')
            end(3)
        self.cluster.start(NODE, 2, 3)
        self.assert_no_second_lock(2, 3)
        self.start(1)
        self.assert_acknowledged_writes()
        self.assertEqual(self.raised() & ALARMS_OF_COPIES, {'old_disk'})

        wait_until_ready(self.cluster, 3)
        self.cluster.stop(3)
        self.start(3)
        self.assertFalse(self.has_alarm(3, 'old_disk'))
        self.assertEqual(len(self.cluster.events(3, 'node.copied')), 3)

    def test_old_content_in_the_same_files_is_a_copy(self):
        self.copy_files(3)
        self.start(3)
        self.cluster.stop(3)
        shutil.copyfile(self.folder / 'copy3/log/birth', self.cluster.data(3) / 'log/birth')
        self.start(3)
        self.assertEqual(len(self.cluster.events(3, 'node.copied')), 1)

    def move_node_3_while_node_1_is_down(self):
        self.cluster.stop(1)
        self.copy_files(3)
        self.restore(3)

    def test_deleting_the_birth_file_withdraws_the_recovery(self):
        self.move_node_3_while_node_1_is_down()
        self.cluster.start(NODE, 3)
        wait_until(lambda: 'delete DATA/log/birth and restart' in self.quorate('health').stdout, 'the alarm names the file')
        self.cluster.stop(3)
        (self.cluster.data(3) / 'log/birth').unlink()
        self.start(3)
        self.assertEqual(self.run_on(3, 'INCR', 'first'), 2)
        self.assertEqual(alarms(self.cluster, 3) & ALARMS_OF_COPIES, set())

    def test_the_detection_can_be_turned_off(self):
        self.move_node_3_while_node_1_is_down()
        self.cluster.settings['detect_copies'] = False
        self.start(3)
        self.assertEqual(self.run_on(3, 'INCR', 'first'), 2)
        self.assertEqual(self.raised() & ALARMS_OF_COPIES, set())

    def test_a_recovering_node_revives_no_deleted_key(self):
        sessions = [f'session{number}' for number in range(100)]
        self.run_on(1, 'NS.CREATE', 'sessions', 'eventual')
        for key in sessions:
            self.run_on(3, 'SET', key, 'user', 'EX', 9000, namespace='sessions')
        self.run_on(3, 'KV.PUT', 'kept', 1, 'W', 'all', namespace='sessions')
        self.copy_files(3)
        self.start(3)
        self.assertEqual(self.run_on(3, 'DEL', *sessions, namespace='sessions'), len(sessions))
        for _ in range(150):  # so that the deletes leave the logs, and node 3 needs a snapshot
            self.run_on(3, 'KV.PUT', 'filler', os.urandom(500_000), 'W', 'all', namespace='sessions')
        wait_until(lambda: not any(metrics(self.cluster, node)['namespace_tombstones{namespace="sessions"}'] for node in self.cluster.ids),
                   'the tombstones are collected')
        self.cluster.kill()
        self.restore(3)
        self.cluster.start(NODE, 3)
        with self.cluster.client(3, 'sessions') as client:
            def refresh():
                return client.pipeline([('GETEX', key, 'EX', 9000) for key in sessions])

            def has_recovered():
                replies = refresh()
                self.assertNotIn(b'user', replies)
                return not any(isinstance(reply, Error) for reply in replies)

            for reply in [*refresh(), client('GET', 'kept'), client('SET', 'new', 1)]:
                self.assertRegex(reply, '^LOADING')
            self.assertEqual(get(self.cluster, 3, '/readyz/eventual').status, 503)
            self.cluster.start(NODE, 1, 2)
            wait_until(has_recovered, 'node 3 serves')
            client.retry('KV.PUT', 'last', 1, 'W', 'all')
        for node in self.cluster.ids:
            self.assertEqual(self.run_on(node, 'EXISTS', 'kept', 'last', *sessions, namespace='sessions'), 2)


class SingleNodeTest(ClusterCase):
    size = 1

    def test_the_first_copy_of_a_founder_does_not_elect_itself(self):
        self.copy_files(1)
        self.start(1)
        alone = self.cluster.settings['members']
        for node in (2, 3):
            self.change_members('add', new=node)
        self.acknowledge_writes(1)
        self.cluster.stop(1)
        self.restore(1)
        self.cluster.settings['members'] = alone
        self.cluster.start(NODE, 1)
        with self.cluster.client(1) as client:
            wait_until(lambda: client('SET', 'lock', 'second', 'NX') in (None, 'OK'), 'node 1 serves')
        self.assert_acknowledged_writes()
        self.wait_until_raised('old_disk')
        self.assertEqual(self.raised() & ALARMS_OF_COPIES, {'old_disk'})

    def check_restores(self, is_marked):
        """The same copy returns twice."""
        self.run_on(1, 'NS.CREATE', 'etcd', 'strong')
        self.run_on(1, 'NS.HISTORY', 'etcd', 'ON')
        rows = {'default': [], 'etcd': []}

        def write():
            for name, written in rows.items():
                with self.cluster.client(1, name) as client:
                    for _ in range(20):
                        version = client.retry('KV.PUT', 'key', 1).decode()
                        written.append(client.fields('KV.GET', 'key', 'META'))
                        self.assertEqual(written[-1]['version'], version)

        write()
        self.copy_files(1)
        self.start(1)
        write()
        for _ in range(2):
            self.cluster.stop(1)
            shutil.rmtree(self.cluster.data(1))
            shutil.copytree(self.folder / 'copy1', self.cluster.data(1))
            if is_marked:
                (self.cluster.data(1) / 'RESTORED').touch()
            self.start(1)
            write()
        for name, written in rows.items():
            self.assertEqual(len({row['version'] for row in written}), len(written), f'a version of {name} is used twice')
            self.assertIsNone(self.run_on(1, 'KV.PUT', 'key', 2, 'IFREV', written[-21]['version'], namespace=name))
            self.assertIsNotNone(self.run_on(1, 'KV.PUT', 'key', 2, 'IFREV', written[-1]['version'], namespace=name))
        revisions = [row['revision'] for row in rows['etcd']]
        self.assertEqual(revisions, sorted(set(revisions)))

    def test_a_restore_repeats_no_version(self):
        self.check_restores(is_marked=True)
        self.assertEqual(alarms(self.cluster, 1) & ALARMS_OF_COPIES, set())

    def test_a_restore_without_the_mark_repeats_no_version(self):
        self.check_restores(is_marked=False)
        self.wait_until_raised('old_disk', 'writes_may_be_missing')


class RestoredClusterTest(ClusterCase):
    def restore_all(self, is_marked):
        self.cluster.kill()
        self.restore(1, 2, 3)
        for node in self.cluster.ids if is_marked else ():
            (self.cluster.data(node) / 'RESTORED').touch()
        self.start(1, 2, 3)

    def check_tokens(self, is_marked):
        names = ('default', 'carts', 'switched')
        for name in names[1:]:
            self.run_on(1, 'NS.CREATE', name, 'eventual')
            self.run_on(1, 'KV.PUT', 'key', 'copied', 'W', 'all', namespace=name)
        self.run_on(1, 'SET', 'key', 'copied')
        self.copy_files(1, 2, 3)
        self.start(1, 2, 3)
        tokens = []

        def write():
            for name in names:
                for node in self.cluster.processes:
                    for _ in range(20):
                        self.run_on(node, 'SET', 'key', 'forgotten', namespace=name)
                    tokens.append((name, self.run_on(node, 'KV.GET', 'key', 'META', namespace=name)[-1]))

        write()
        with self.cluster.client(1) as client:
            client.switch('switched', 'strong')
        self.cluster.stop(3)
        self.start(3)
        write()
        self.change_members('add', new=4)
        write()
        self.cluster.ids = [1, 2, 3]
        del self.cluster.settings['members'][4]
        self.restore_all(is_marked)
        for name, token in tokens:
            for node in self.cluster.ids:
                self.assertEqual(self.run_on(node, 'KV.GET', 'key', 'ATLEAST', token, namespace=name), b'copied')

    def test_earlier_tokens_do_not_fail_for_ever(self):
        self.check_tokens(is_marked=True)
        self.assertEqual(self.raised() & ALARMS_OF_COPIES, set())

    def test_earlier_tokens_do_not_fail_for_ever_without_the_mark(self):
        self.check_tokens(is_marked=False)
        self.wait_until_raised('writes_may_be_missing')


class ClockTest(ClusterCase):
    def test_a_boot_with_a_clock_that_was_ahead_does_not_stop_a_restore(self):
        self.copy_files(3)
        clock = self.folder / 'clock'
        clock.write_bytes(struct.pack('q', 86_400))
        sanitizer = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
        with mock.patch.dict(os.environ, LD_PRELOAD=str(MOCK_CLOCK), MOCK_CLOCK=str(clock), ASAN_OPTIONS=sanitizer):
            self.cluster.start(NODE, 3)
        self.write_until_heard(1, 3)
        self.acknowledge_writes(3)
        self.cluster.stop(3)
        self.restore(3)
        self.cluster.start(NODE, 3)
        wait_until(lambda: self.cluster.events(3, 'node.restarts'), 'node 3 takes a later boot number')
        wait_until(lambda: self.quorate('health', '--safe-to-stop', 1).returncode == 0, 'node 3 counts again')
        self.assert_acknowledged_writes()
        self.cluster.stop(3)
        self.start(3)
        self.cluster.stop(1)
        self.assertEqual(self.run_on(3, 'INCR', 'first'), 2)


class DamagedRecordTest(ClusterCase):
    def test_a_damaged_last_record_loses_no_write_if_all_nodes_start_together(self):
        # The election timers decide which nodes could agree first, so it takes several rounds.
        for lock in (f'lock{number}' for number in range(6)):
            holder = f'the holder of {lock}'.encode()
            move_leader(self.cluster, 'default', 1)
            self.write_until_heard(2, 3)
            log = self.cluster.data(3) / 'log'
            mirror = {file: file.read_bytes() for file in log.glob('mirror/segment-*')}
            self.cluster.processes[2].send_signal(signal.SIGSTOP)
            self.run_on(1, 'SET', lock, holder)
            self.cluster.kill()
            for file, content in mirror.items():  # a power failure takes what was not synced
                file.write_bytes(content)
            segment, = (file for file in log.glob('segment-*') if holder in file.read_bytes())
            segment.write_bytes(segment.read_bytes().replace(holder, b'X' + holder[1:]))
            self.start(2, 3, 1)
            self.assertEqual([self.run_on(node, 'GET', lock) for node in self.cluster.ids], [holder] * 3)
        self.assertEqual(self.raised() & {'contradicted', 'writes_may_be_missing'}, set())


class ContradictionTest(ClusterCase):
    """Node 3 is rolled back without a trace, and continues with node 2. Only node 1 has the acknowledged writes."""

    def lose_writes(self):
        self.cluster.stop(2)
        self.cluster.stop(3)
        self.snapshot(3)
        self.start(3)
        self.acknowledge_writes(1)
        for node in (1, 3):
            self.cluster.stop(node)
        self.restore(3)
        self.start(2, 3)
        self.run_on(2, 'SET', 'later', 1)
        self.cluster.start(NODE, 1)
        wait_until((self.cluster.data(1) / 'CONTRADICTED').exists, 'node 1 records the contradiction')

    def assert_contradicted(self):
        wait_until(lambda: self.has_alarm(1, 'contradicted'), 'node 1 raises the alarm')
        with self.cluster.client(1) as client:
            self.assertIsInstance(client('GET', 'lock'), Error)
        self.assertIn('node 1 has the alarm contradicted', self.quorate('health').stdout)
        self.assertNotEqual(self.quorate('health', '--safe-to-stop', 2).returncode, 0)

    def assert_node_1_has_kept_the_writes(self):
        """Stops it."""
        self.cluster.stop(1)
        self.assertEqual(self.salvaged_rows('default', 1).keys(), {'first', 'lock', *ACKNOWLEDGED})

    def delete_the_file(self):
        (self.cluster.data(1) / 'CONTRADICTED').unlink()
        wait_until(lambda: self.cluster.events(1, 'node.contradictions_cleared'), 'node 1 notices the deletion')

    def test_the_last_holder_keeps_the_writes_and_the_alarm(self):
        self.lose_writes()
        self.assert_contradicted()
        self.cluster.kill(1)
        self.cluster.start(NODE, 1)
        self.assert_contradicted()
        self.assertEqual(self.run_on(2, 'INCR', 'first'), 2)
        self.delete_the_file()
        wait_until((self.cluster.data(1) / 'CONTRADICTED').exists, 'the same entries contradict it again')
        self.assert_contradicted()
        self.assert_node_1_has_kept_the_writes()

    def test_it_takes_a_snapshot_only_after_the_file_is_deleted(self):
        self.lose_writes()
        self.cluster.kill()
        self.cluster.settings.update(snapshot_every=20, log_keep=2)
        self.start(2, 3)
        for number in range(200):
            self.run_on(2, 'SET', 'filler', number)
        for node in (2, 3):  # flushes their stores, which lets them compact
            self.cluster.stop(node)
        self.start(2, 3)
        self.cluster.start(NODE, 1)
        self.assert_contradicted()
        self.assert_no_second_lock(1)
        self.assertEqual(self.cluster.events(1, 'snapshot.completed'), [])
        self.assert_node_1_has_kept_the_writes()
        self.cluster.start(NODE, 1)
        self.assert_contradicted()
        self.delete_the_file()
        self.assertEqual(self.run_on(1, 'MGET', 'later', 'lock'), [b'1', None])
        wait_until(lambda: self.quorate('health', '--safe-to-stop', 2).returncode == 0, 'node 1 counts again')
        self.cluster.kill(1, 2)
        self.start(1)
        self.assertEqual(self.run_on(1, 'INCR', 'later'), 2)
        self.assertFalse(self.has_alarm(1, 'contradicted'))


class StoredFilesTest(ClusterCase):
    def test_the_stored_directories_keep_their_marks(self):
        self.unpack('contradicted.tar.xz')
        self.cluster.start(NODE, 1)
        wait_until(lambda: self.has_alarm(1, 'contradicted'), 'node 1 raises the alarm without a peer')
        self.cluster.stop(1)
        self.cluster.start(NODE, 3)
        wait_until(lambda: self.cluster.events(3, 'node.copied'), 'node 3 notices that it was unpacked')
        self.cluster.stop(3)
        (self.cluster.data(3) / 'log/birth').unlink()
        self.start(2, 3)
        with self.cluster.client(2) as client:
            self.assertEqual(client.fields('KV.GET', 'first', 'META')['version'], '0.7.33379')
            self.assertRegex(client.retry('KV.PUT', 'first', 2).decode(), r'^0\.\d+\.33379$')
        (self.cluster.data(1) / 'restores').unlink()
        self.cluster.start(NODE, 1)
        wait_until(lambda: self.has_alarm(2, 'former_cluster'), 'node 2 refuses a node without the count of restores')


class SecondCopyCase(ClusterCase):
    """Copies run at other addresses, while clients write to the originals."""

    def setUp(self):
        super().setUp()
        self.run_on(1, 'NS.CREATE', 'carts', 'eventual')
        (self.folder / 'copies').mkdir()
        self.copies = self.enterContext(Cluster(self.folder / 'copies', PORT + 40))

    def start_writers(self):
        places = [self.cluster.place(node) for node in self.cluster.ids]
        self.writers = [common.Writer(f'{name}{first}', places[first:] + places[:first], name)
                        for name in ('default', 'carts') for first in (0, 2)]
        for writer in self.writers:
            writer.start()
        self.addCleanup(common.end, self.writers)
        common.wait_for_progress(self.writers)

    def take_copy(self, node):
        self.snapshot(node)
        (self.folder / f'copy{node}').rename(self.copies.data(node))

    def assert_originals_are_unharmed(self):
        common.wait_for_progress(self.writers)
        common.end(self.writers)
        for node in self.cluster.ids:
            self.cluster.stop(node)
            self.start(node)
            for writer in self.writers:
                with self.cluster.client(node, writer.namespace) as client:
                    wait_until(lambda: writer.written().items() <= client.rows().items(), f'node {node} has the writes of {writer.name}')
                    self.assertIsNone(client.retry('GET', 'from a copy'))
        self.assertEqual(self.raised() & {'old_disk', 'writes_may_be_missing', 'contradicted'}, set())


class CloneTest(SecondCopyCase):
    def check_clone(self, node):
        self.copies.settings['members'] = {**self.cluster.settings['members'], node: self.copies.settings['members'][node]}
        self.copies.start(NODE, node)
        self.wait_until_raised('duplicate_node')
        self.assertIn(f'two copies of node {node}', self.quorate('health').stdout)
        self.assertEqual(self.copies.processes.pop(node).wait(60), 65)
        self.assertIn('another copy of this node is running', self.copies.events(node, 'node.stopped')[-1]['why'])
        self.assertEqual(self.copies.events(node, 'peer.up'), [])
        self.assertFalse((self.copies.data(node) / 'REFUSED').exists())
        self.assert_originals_are_unharmed()
        wait_until(lambda: self.quorate('health').returncode == 0, 'the alarm clears')

    def test_a_clone_yields_to_its_original(self):
        self.start_writers()
        self.take_copy(1)
        self.check_clone(1)

    def test_a_clone_of_an_earlier_boot_yields_too(self):
        self.start_writers()
        self.take_copy(3)
        self.cluster.stop(3)
        self.start(3)
        self.check_clone(3)


class DrillTest(SecondCopyCase):
    def replace_node_3(self):
        """The address of node 4 is then in the data directories."""
        self.change_members('replace', 3, new=4)
        self.cluster.stop(3)
        self.cluster.ids = [1, 2, 4]
        del self.cluster.settings['members'][3]

    def start_drill(self):
        drill = self.copies
        drill.ids = self.cluster.ids
        drill.settings['members'] = {node: f'127.0.0.1:{drill.port + 10 + node}' for node in drill.ids}
        for node in drill.ids:
            (drill.data(node) / 'RESTORED').touch()
        drill.start(NODE, *drill.ids)

    def assert_drill_serves(self):
        for node in self.copies.ids:
            for name, options in (('default', ()), ('carts', ('W', 'all'))):
                with self.copies.client(node, name) as client:
                    client.retry('KV.PUT', 'from a copy', node, *options)
        with self.copies.client(1) as client:
            self.assertEqual(client.retry('GET', 'first'), b'1')

    def test_a_drill_beside_production(self):
        self.replace_node_3()
        self.start_writers()
        for node in self.cluster.ids:
            self.take_copy(node)
        self.start_drill()
        self.assert_drill_serves()
        for node in (4, 1):
            self.cluster.kill(node)
            self.assert_drill_serves()
            self.start(node)
        wait_until(lambda: not list(self.copies.directory.glob('node*/RESTORED')), 'the marks are removed')
        self.change_members('add', new=5, cluster=self.copies)
        self.copies.kill()
        self.copies.start(NODE, *self.copies.ids)
        self.assert_drill_serves()
        self.assert_originals_are_unharmed()
        self.assertEqual(self.raised() & {'duplicate_node', 'former_cluster'}, set())

    def test_a_drill_with_the_addresses_of_production_links_with_none_of_its_nodes(self):
        self.start_writers()
        for node in self.cluster.ids:
            self.take_copy(node)
        drill = self.copies
        for node in drill.ids:
            drill.settings['members'] = {**self.cluster.settings['members'], node: f'127.0.0.1:{drill.port + 10 + node}'}
            (drill.data(node) / 'RESTORED').touch()
            drill.start(NODE, node)

        def refusals(node):
            return sum('started with RESTORED' in event['why'] for event in self.cluster.events(node, 'peer.connection_ended'))

        for node in self.cluster.ids:
            self.cluster.kill(node)  # its peers have no link with it, and would accept another boot
            before = refusals(node)
            self.start(node)
            wait_until(lambda: refusals(node) > before, f'node {node} refuses the drill')
        self.assert_originals_are_unharmed()
        self.assertEqual([drill.events(node, 'peer.up') for node in drill.ids], [[]] * 3)

    def test_a_drill_from_the_backup_that_production_was_restored_from(self):
        # Both clusters count one restore, so only their addresses keep them apart.
        self.replace_node_3()
        self.copy_files(*self.cluster.ids)
        for node in self.cluster.ids:
            shutil.copytree(self.folder / f'copy{node}', self.copies.data(node))
            self.restore(node)
            (self.cluster.data(node) / 'RESTORED').touch()
        self.start(*self.cluster.ids)
        self.start_writers()
        self.start_drill()
        self.assert_drill_serves()
        self.change_members('add', new=5, cluster=self.copies)
        for node in self.cluster.ids:
            self.cluster.kill(node)
            self.copies.kill(node)
            self.copies.start(NODE, node)
            self.assert_drill_serves()
            self.start(node)
        self.assert_originals_are_unharmed()
        self.assertNotIn('duplicate_node', self.raised())

    def test_an_address_in_the_settings_is_not_silently_overridden(self):
        self.replace_node_3()
        recorded, setting = self.cluster.settings['members'][4], f'127.0.0.1:{PORT + 19}'
        self.cluster.stop(1)
        self.cluster.settings['members'][4] = setting
        self.start(1)
        event = self.cluster.events(1, 'members.address_differs')[-1]
        self.assertEqual((event['member'], event['recorded'], event['setting']), (4, recorded, setting))


if __name__ == '__main__':
    unittest.main()
