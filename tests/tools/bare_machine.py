"""A minimal Debian system in a directory, as debootstrap installs it. Needs root.

Each command runs in mount, PID and network namespaces of its own, so its mounts and processes end with it, and the directory can
always be deleted. Only the package managers reach the host's network.
"""
import os
import pathlib
import shutil
import ssl
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
CHECKOUT = '/root/quorate'
NAMESPACES = ['unshare', '--mount', '--pid', '--fork', '--kill-child']
ENTER = '''
root=$1 compiler_cache=$2 downloads=$3
shift 3
mount -t proc proc "$root/proc"
mount --bind "$root/proc/self/ns/net" "$root/run/host-network"
mount --bind "$compiler_cache" "$root/var/cache/ccache"
mount --bind "$downloads" "$root/var/cache/mamba"
exec unshare --net sh -c 'ip link set lo up && exec chroot "$@"' sh "$root" "$@"
'''


def ccache_setting(name):
    return subprocess.check_output(['ccache', '--get-config', name], text=True).strip()


def bootstrap(suite, mirror, directory):
    """Installs the base system, unless an earlier run has."""
    if directory.exists():
        return
    partial = directory.with_name('partial')
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(parents=True)
    subprocess.run([*NAMESPACES, 'debootstrap', '--variant=minbase', suite, partial, mirror], stdout=subprocess.DEVNULL, check=True)
    partial.rename(directory)


class Machine:
    def __init__(self, directory):
        self.directory = directory
        self.checkout = self.path(CHECKOUT)
        self.environment = {
            'PATH': '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
            'HOME': '/root',
            'DEBIAN_FRONTEND': 'noninteractive',
            'CCACHE_DIR': '/var/cache/ccache',
            'CCACHE_MAXSIZE': ccache_setting('max_size'),
            'CCACHE_COMPILERCHECK': '%compiler% --version',  # its time of installation differs on each machine
            'CCACHE_SLOPPINESS': 'locale',  # Python sets LC_CTYPE for the builds that Meson starts
            **{name: value for name, value in os.environ.items() if name.lower().endswith('_proxy')},
        }

    def path(self, name):
        return self.directory / name.lstrip('/')

    def install_system(self, base):
        self.delete()
        subprocess.run(['cp', '-a', base, self.directory], check=True)
        for name in ('var/cache/ccache', 'var/cache/mamba', CHECKOUT):
            self.path(name).mkdir()
        self.path('run/host-network').touch()
        shutil.copy('/etc/resolv.conf', self.path('etc'))
        self.path('etc/dpkg/dpkg.cfg.d/no-sync').write_text('force-unsafe-io\n')
        self.path('etc/apt/apt.conf.d/unattended').write_text('APT::Get::Assume-Yes "true"; quiet "2"; Dpkg::Use-Pty "false";\n')
        for name in ('apt', 'apt-get'):
            self._connect(name, f'/usr/bin/{name}')

    def install_micromamba(self):
        shutil.copy(shutil.which('micromamba'), self.path('opt/micromamba'))
        shutil.copy(ssl.get_default_verify_paths().cafile, self.path('opt/authorities.pem'))
        self._connect('micromamba', 'env MAMBA_ROOT_PREFIX=/var/cache/mamba MAMBA_SSL_VERIFY=/opt/authorities.pem /opt/micromamba')

    def check_out(self):
        """Copies the working tree, with its uncommitted changes."""
        names = subprocess.check_output(['git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard'], cwd=ROOT, text=True)
        for name in names.split('\0'):
            if (ROOT / name).is_file():
                (self.checkout / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(ROOT / name, self.checkout / name)

    def run(self, script, **environment):
        """Runs it in the checkout, and raises an exception if it fails."""
        print('$', script.strip(), flush=True)
        shared = [pathlib.Path(ccache_setting('cache_dir')), self.directory.parents[1] / 'mamba']
        for directory in shared:
            directory.mkdir(parents=True, exist_ok=True)
        variables = [f'{name}={value}' for name, value in {**self.environment, **environment}.items()]
        # The shell stays as process 1, which reaps orphaned nodes.
        command = ['env', '-i', '-C', CHECKOUT, *variables, 'sh', '-ec', script + '\nexit']
        done = subprocess.run([*NAMESPACES, 'sh', '-ec', ENTER, 'sh', self.directory, *shared, *command], stdin=subprocess.DEVNULL)
        if done.returncode != 0:
            raise AssertionError(f'exit code {done.returncode} in {self.directory} of:\n{script}')

    def delete(self):
        if self.directory.exists():
            shutil.rmtree(self.directory)

    def _connect(self, name, command):
        wrapper = self.path('usr/local/sbin') / name
        wrapper.write_text(f'#!/bin/sh\nexec nsenter --net=/run/host-network {command} "$@"\n')
        wrapper.chmod(0o755)
