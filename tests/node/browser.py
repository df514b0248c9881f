"""One tab of a headless Chromium, driven by the DevTools protocol over a pipe."""
import base64
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

FLAGS = ['--headless', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
         '--disable-component-update', '--disable-sync', '--no-proxy-server', '--remote-debugging-pipe']
SCREENSHOTS = pathlib.Path(__file__).resolve().parents[2] / 'build' / 'screenshots'


class Browser:
    def __init__(self):
        program = shutil.which('chromium')
        assert program, 'chromium is not on PATH; `tools/dev test --full operations` installs it'
        self.profile = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        flags = [*FLAGS, f'--user-data-dir={self.profile.name}', *(['--no-sandbox'] if os.geteuid() == 0 else [])]
        # Chromium reads commands from descriptor 3 and writes to 4.
        self.process = subprocess.Popen(['sh', '-c', 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1', 'sh', program, *flags],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.numbers = itertools.count(1)
        self.unread = b''
        self.events = []
        self.session = None
        target = self.call('Target.createTarget', url='about:blank')['targetId']
        self.session = self.call('Target.attachToTarget', targetId=target, flatten=True)['sessionId']
        for domain in ('Page', 'Network', 'Log'):
            self.call(f'{domain}.enable')

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.communicate()
        self.profile.cleanup()

    def receive(self):
        while b'\0' not in self.unread:
            more = self.process.stdout.read1()
            assert more, 'Chromium has exited'
            self.unread += more
        text, self.unread = self.unread.split(b'\0', 1)
        message = json.loads(text)
        if 'method' in message:
            self.events.append(message)
        return message

    def call(self, method, **parameters):
        command = {'id': next(self.numbers), 'method': method, 'params': parameters}
        if self.session:
            command['sessionId'] = self.session
        self.process.stdin.write(json.dumps(command).encode() + b'\0')
        self.process.stdin.flush()
        while (reply := self.receive()).get('id') != command['id']:
            pass
        assert 'result' in reply, reply
        return reply['result']

    def seen(self, method):
        """The parameters of these events since the last navigation began."""
        return [event['params'] for event in self.events if event['method'] == method]

    def navigate_by(self, action):
        self.events.clear()
        action()
        while not self.seen('Page.loadEventFired'):
            self.receive()

    def open(self, url):
        self.navigate_by(lambda: self.call('Page.navigate', url=url))

    def evaluate(self, expression):
        reply = self.call('Runtime.evaluate', expression=expression, returnByValue=True)
        assert 'exceptionDetails' not in reply, reply
        return reply['result'].get('value')

    def resize(self, width, height):
        self.call('Emulation.setDeviceMetricsOverride', width=width, height=height, deviceScaleFactor=1, mobile=False)

    def save_screenshot(self, name):
        SCREENSHOTS.mkdir(parents=True, exist_ok=True)
        (SCREENSHOTS / name).write_bytes(base64.b64decode(self.call('Page.captureScreenshot')['data']))
