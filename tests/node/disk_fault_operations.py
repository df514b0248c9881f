"""What disk_fault_sweep_test.py has in flight while a fault hits.

`start` starts the nodes and calls `arm`. `step` is repeated while the fault lasts, and may fail. Afterwards `finish` completes the
operation and checks its result.
"""
import json
import shutil
import signal
import subprocess


class Nothing:
    def __init__(self, trial, options):
        self.trial, self.cluster, self.options = trial, trial.cluster, options

    def start(self, arm):
        self.cluster.up()
        self.trial.wait(self.trial.is_ready, 'the nodes are ready')
        arm()

    def step(self):
        pass

    def finish(self):
        pass


class Transfer(Nothing):
    """Node 1 has lost its state store, and receives a snapshot of each namespace."""

    def start(self, arm):
        shutil.rmtree(self.cluster.data(1) / 'map')
        self.cluster.up(1)
        self.trial.wait(lambda: self.cluster.events(1, 'node.started'), 'node 1 has started')
        self.cluster.processes[1].send_signal(signal.SIGSTOP)
        self.cluster.up(2, 3)
        self.trial.wait(lambda: all(self.cluster.events(node, 'node.started') for node in (2, 3)), 'its peers have started')
        arm()
        self.cluster.processes[1].send_signal(signal.SIGCONT)

    def finish(self):
        self.trial.wait(lambda: self.cluster.events(1, 'snapshot.completed'), 'a snapshot has arrived')


class Switch(Nothing):
    steps = 0

    def step(self):
        self.steps += 1
        list(self.trial.ask(self.cluster.ids[-1], 'carts', ('NS.MODE', 'carts', 'strong' if self.steps % 2 else 'eventual')))

    def finish(self):
        for mode in 'strong', 'eventual':
            self.trial.wait(lambda: list(self.trial.ask(1, 'carts', ('NS.MODE', 'carts', mode))) == ['OK'], f'carts is {mode}')


class Backup(Nothing):
    """A backup may fail, but one that succeeds is whole."""

    def back_up(self):
        def run(*words):
            return subprocess.run([self.options.cli, 'backup', *words, '--json'], text=True, capture_output=True, check=False)

        file = self.cluster.directory / 'backup'
        written = {namespace: len(rows) for namespace, rows in self.trial.written.items()}
        done = run(file, '--at', self.cluster.place(1))
        if done.returncode != 0:
            raise ConnectionError(done.stderr)
        verified = run('--verify', file)
        assert verified.returncode == 0, verified.stderr
        keys = {one['name']: one['keys'] for one in json.loads(verified.stdout)['namespaces']}
        assert all(keys[name] >= (written[name] if name != 'carts' else self.initial_carts) for name in written), (keys, written)
        return True

    def start(self, arm):
        self.initial_carts = len(self.trial.written['carts'])  # later ones may not have reached node 1
        super().start(arm)

    step = back_up

    def finish(self):
        self.trial.wait(self.back_up, 'a backup succeeds')


class MemberChange(Nothing):
    """Node 4, whose disk is healthy, joins."""

    def start(self, arm):
        self.address = f'127.0.0.1:{self.cluster.port + 14}'
        self.cluster.overrides[4] = {'members': {**self.cluster.settings['members'], 4: self.address}}
        self.cluster.run(self.options.node, 'join', *self.cluster.arguments(4)).check_returncode()
        self.cluster.up(4)
        super().start(arm)

    def step(self):
        list(self.trial.ask(self.cluster.ids[-1], 'default', ('CLUSTER.ADD', 4, self.address)))

    def finish(self):
        def has_joined():
            try:
                self.step()
            except ConnectionError:
                pass  # it may be a member already
            return not any(self.trial.missing(4, namespace) for namespace in self.trial.written)

        self.trial.wait(has_joined, 'node 4 has every write')
        self.cluster.ids = [*self.cluster.ids, 4]


OPERATIONS = {'run': Nothing, 'transfer': Transfer, 'switch': Switch, 'backup': Backup, 'change': MemberChange}
