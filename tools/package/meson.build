# What a service needs beside its program. Settings that an operator has written are never touched: his are in /etc/quorate.
doc_dir = get_option('datadir') / 'doc' / 'quorate'
install_data('node.json', '../../CHANGELOG.md', '../../LICENSE', '../../SECURITY.md', install_dir: doc_dir)
install_data('kubernetes.yaml', '../monitoring/alerts.yml', '../monitoring/dashboard.json', install_dir: doc_dir / 'examples')
install_data('kubernetes-update.sh', install_dir: doc_dir / 'examples', install_mode: 'rwxr-xr-x')
install_data('sysusers.conf', rename: 'quorate.conf', install_dir: get_option('prefix') / 'lib' / 'sysusers.d')
configure_file(
  input: 'quorate.service',
  output: 'quorate.service',
  configuration: {
    'bin': get_option('prefix') / get_option('bindir'),
    'doc': get_option('prefix') / doc_dir,
  },
  install_dir: get_option('prefix') / 'lib' / 'systemd' / 'system',
)
