#!/usr/bin/env python3
"""`quorate-sim test`: a program that nothing can wake fails, and one that something can wake does not.

usage: program_hangs_test.py QUORATE_SIM
"""
import socket
import sys
import threading
import time
import unittest

from programs_test import FIXTURE, ProgramsCase

BLOCKED = 'waits for ever: it is blocked with no timer and no request in flight'
# With these, a suite starts its programs only twice.
ONCE = ('--concurrent', '--shrink', 0, '--quiet')


class HangsTest(ProgramsCase):
    def once(self, client, *words, clients=1, code=0, **programs):
        return self.suite(client, self.scenario(programs=programs), '--clients', clients, *ONCE, *words, seeds=1, code=code)

    def test_a_hang_is_shrunk_to_its_fault_and_replays(self):
        said = self.suite("""
            import threading
            for _ in range(10):
                if error('INCR', 'n') == 'reset':
                    call('PING'); print('reconnected', flush=True); threading.Event().wait()
            """, self.scenario(programs={'lost_reply': 0.3, 'pause': 0.2, 'pause_for': '100ms'}), '--clients', 1, '--concurrent',
                          seeds=1, code=2)
        self.assertIn('passes without faults', said)
        self.assertNotIn('real clock', said)
        folder = self.directory / 'quorate-sim-failures/liveness-LIVE-PROGRAM'
        self.assertRegex((folder / 'story.txt').read_text(),
                         rf'(?s)client 0 \(c0\) {BLOCKED}; its last command was INCR "n"\n\n'
                         r'Needed faults: +c0 loses the reply[^\n]*\nRun:.*reconnected')
        self.assertIn(BLOCKED, self.sim('replay', folder / 'shrunk.json', code=2))

    def test_the_setup_and_the_check_can_hang_too(self):
        for role, wait in (('setup', 'import signal; signal.pause()'), ('check', "call('GET', 'k'); read()")):
            said = self.once('', f'--{role}', self.program(wait), code=2)
            self.assertRegex(said, rf'the {role} \(c\d\) {BLOCKED}.*it must close its connections and exit')

    def test_a_driver_hangs_when_its_service_does(self):
        service = self.program("""
            listener = _socket.socket()
            listener.bind(('127.0.0.1', int(os.environ['PORT'])))
            listener.listen()
            while listener._accept():
                time.sleep(100)
            """)
        driver = "own = _socket.socket(); own.connect(('127.0.0.1', int(os.environ['QUORATE_PORTS']))); own.recv(1)"
        self.assertIn(f'client 0 (c0) {BLOCKED}', self.once(driver, '--service', service, '--services', 1, code=2))

    def test_a_client_that_waits_for_a_blocked_one_names_it(self):
        said = self.once("""
            while not call('GET', 'done'):
                read() if me == 1 else time.sleep(1)
            """, clients=2, deadline='5s', code=2)
        self.assertRegex(said, 'client 0 .* does not end.*; client 1 is blocked with no timer')

    def test_another_program_can_wake_a_blocked_one(self):
        self.once("""
            import fcntl
            file = open(os.environ['QUORATE_DIR'] + '/lock', 'w')
            fcntl.flock(file, fcntl.LOCK_EX)
            assert call('INCR', 'n') == me + 1
            time.sleep(1000 * (1 - me))
            """, '--strict', clients=2)

    def test_a_real_alarm_can_wake_it(self):
        pause = f'{sys.executable} -ISc "import signal; signal.pause()"'
        self.sim('test', self.scenario(), '--client', f'timeout 1 {pause}; [ $? = 124 ]', '--clients', 1, '--seeds', 1, *ONCE)

    def test_a_slow_server_outside_can_wake_it(self):
        server = self.enterContext(socket.create_server(('127.0.0.1', 0)))

        def serve():
            for _ in range(2):
                with server.accept()[0] as peer:
                    time.sleep(1)
                    peer.sendall(b'x')
        threading.Thread(target=serve, daemon=True).start()
        self.once(f"own = _socket.socket(); own.connect({server.getsockname()}); assert own.recv(1) == b'x'")

    def test_a_recording_of_version_5_replays(self):
        said = self.sim('replay', FIXTURE.with_name('recorded-programs-5.json'), '--trace', code=2)
        self.assertRegex(said, rf'(?s)zones east east west\n.*c0 has its clock set.*c0 has its clock set.*{BLOCKED}')


if __name__ == '__main__':
    unittest.main()
