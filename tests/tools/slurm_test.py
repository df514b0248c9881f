#!/usr/bin/env python3
"""tools/ci/slurm-array.sh runs a sharded exploration on a real Slurm cluster of one node.

The test moves itself into network and PID namespaces. The cluster's configuration, key and state are in a temporary directory.

usage: slurm_test.py QUORATE_SIM
exit code: 77 without root or namespaces.
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[2]
ISOLATED = ROOT / 'tests/node/isolated.sh'
SIM = pathlib.Path(sys.argv[1]).resolve()
SHARDS = 3
FIRST_SEED = 1
TIMEOUT_S = 180
# Cheap runs, because a shard starts to branch only after a number of plain seeds.
SHORT_SCENARIO = '{"format":1,"about":"Short.","time":{"horizon":"2s"},"workload":{"clients":2,"rate":"20/s"}}'

# The node claims the four CPUs that the recipe requests, whatever the machine has.
SLURM_CONF = '''ClusterName=test
SlurmctldHost=localhost(127.0.0.1)
SlurmUser=root
AuthInfo=socket={work}/munge.socket
StateSaveLocation={work}/state
SlurmdSpoolDir={work}/spool
SlurmctldPidFile={work}/slurmctld.pid
SlurmdPidFile={work}/slurmd.pid
ProctrackType=proctrack/linuxproc
MailProg=/bin/true
SchedulerParameters=batch_sched_delay=0,sched_interval=1
SlurmdParameters=config_overrides
NodeName=node NodeAddr=127.0.0.1 CPUs=4
PartitionName=test Nodes=node Default=YES
'''


class SlurmTest(unittest.TestCase):
    def setUp(self) -> None:
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.work.chmod(0o711)  # munged requires that all users can reach its socket
        self.results = self.work / 'results'
        # Nothing is inherited: SLURM_* and SBATCH_* variables could select another cluster.
        self.environment = {'PATH': os.environ['PATH'], 'SLURM_CONF': f'{self.work}/slurm.conf', 'QUORATE_SIM': str(SIM), 'SHRINK': '0'}
        self.daemons: list[subprocess.Popen[bytes]] = []
        (self.work / 'slurm.conf').write_text(SLURM_CONF.format(work=self.work), encoding='utf-8')
        # No cgroups are used, but slurmd loads a plugin for them. That for version 2 would contact the machine's systemd.
        (self.work / 'cgroup.conf').write_text('CgroupPlugin=cgroup/v1\n', encoding='utf-8')
        self.call('mungekey', '--create', f'--keyfile={self.work}/munge.key')
        self.start('munged', '--foreground', f'--socket={self.work}/munge.socket',
                   *(f'--{kind}-file={self.work}/munge.{kind}' for kind in ('key', 'pid', 'seed')))
        self.wait_until((self.work / 'munge.socket').exists, 'the socket of munged')
        self.start('slurmctld', '-D')
        self.start('slurmd', '-D', '-N', 'node')
        self.wait_until(lambda: self.call('sinfo', '--noheader', '--format=%T') == 'idle\n', 'an idle node')

    def call(self, *command: object, **environment: object) -> str:
        done = subprocess.run([str(word) for word in command], cwd=ROOT, capture_output=True, text=True, check=False, timeout=TIMEOUT_S,
                              env=self.environment | {name: str(value) for name, value in environment.items()})
        if done.returncode != 0:
            self.fail(f'{command} exited with {done.returncode}:\n{done.stdout}{done.stderr}{self.logs()}')
        return done.stdout

    def start(self, *command: str) -> None:
        with open(self.work / f'{command[0]}.log', 'wb') as log:
            daemon = subprocess.Popen(command, cwd=self.work, env=self.environment, stdout=log, stderr=log)
        self.daemons.append(daemon)
        self.addCleanup(daemon.wait, TIMEOUT_S)
        self.addCleanup(daemon.terminate)

    def logs(self) -> str:
        return ''.join(f'\n{log.name}:\n{log.read_text(encoding="utf-8")[-3000:]}' for log in sorted(self.work.rglob('*.log')))

    def wait_until(self, condition: Callable[[], bool], what: str) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while not condition():
            if time.monotonic() > deadline or any(daemon.poll() is not None for daemon in self.daemons):
                self.fail(f'timed out, or a daemon exited, while waiting for {what}{self.logs()}')
            time.sleep(0.2)

    def explore(self, scenario: pathlib.Path, runs: int) -> str:
        """Submits the recipe, and returns Slurm's record of the finished merge job."""
        output = self.call('tools/ci/slurm-array.sh', '--explore', SCENARIOS=scenario, SEEDS=runs, SHARDS=SHARDS,
                           FIRST_SEED=FIRST_SEED, FOLDER=self.results, CORPUS=self.work / 'corpus')
        (merge_job,) = re.findall(r'job (\d+) merges', output)
        self.wait_until(lambda: not self.call('squeue', '--noheader'), 'the end of all jobs')
        return self.call('scontrol', 'show', 'job', merge_job)

    def test_the_merged_report_equals_that_of_shards_run_directly(self) -> None:
        scenario, runs = self.work / 'short.json', 450
        scenario.write_text(SHORT_SCENARIO, encoding='utf-8')
        self.assertIn('ExitCode=0:0', self.explore(scenario, runs), self.logs())
        direct = self.work / 'direct'
        direct.mkdir()
        for shard in range(SHARDS):
            self.call(SIM, 'explore', scenario, '--runs', runs, '--first-seed', FIRST_SEED, '--shard', f'{shard}/{SHARDS}', '-j', 1,
                      '--corpus', direct, '--json', direct / f'shard-{shard}.json', '--out', direct)
            corpus = f'corpus-{shard}.json'
            self.assertEqual((self.work / 'corpus' / corpus).read_bytes(), (direct / corpus).read_bytes())
        self.call('tools/ci/merge.sh', direct)
        report, expected = (json.loads((directory / 'report.json').read_bytes()) for directory in (self.results, direct))
        self.assertEqual((report['runs'], report['digest']), (runs, expected['digest']))
        text = (self.results / 'report.txt').read_text(encoding='utf-8')
        self.assertRegex(text, r' [1-9]\d* branches')
        print(text)

    def test_a_failure_fails_the_merge_job_and_leaves_its_files(self) -> None:
        self.assertIn('ExitCode=1:0', self.explore(ROOT / 'scenarios/examples/lying_disk.json', 6), self.logs())
        self.assertIn('FAIL safety', (self.results / 'report.txt').read_text(encoding='utf-8'))
        for name in ('resolved.json', 'story.txt', 'report.html'):
            self.assertTrue(list(self.results.glob(f'out-*/safety-*/{name}')), name)


def main() -> None:
    if sys.argv[2:] == ['--isolated']:
        # Slurm resolves addresses with AI_ADDRCONFIG, which fails if 127.0.0.1 is the only IPv4 address.
        subprocess.run(['ip', 'address', 'add', '127.0.0.2/8', 'dev', 'lo'], check=True)
        unittest.main(argv=sys.argv[:1])
    elif os.geteuid() == 0 and subprocess.run([ISOLATED, '--available'], check=False).returncode == 0:
        os.execv(ISOLATED, [str(ISOLATED), sys.executable, __file__, str(SIM), '--isolated'])
    else:
        print('skipped: the private Slurm cluster needs root, and permission to create network and PID namespaces')
        sys.exit(77)


if __name__ == '__main__':
    main()
