// Installs a Python project, with what its tests need, into a private virtual environment.
import { join } from 'node:path';
import type { Command } from './defaults.js';

/** Runs in the environment. pip cannot be asked which extras exist, and older versions have no `--group`. */
const installer = `
import os, subprocess, sys
try: import tomllib
except ImportError: from pip._vendor import tomli as tomllib

toml = tomllib.loads(open('pyproject.toml', encoding='utf-8-sig').read()) if os.path.isfile('pyproject.toml') else {}
project, groups = toml.get('project', {}), toml.get('dependency-groups', {})
extras = project.get('optional-dependencies', {})
def files(*names): return [name for name in names if os.path.isfile(name)]
def group(name): return [one for each in groups[name] for one in ([each] if isinstance(each, str) else group(each['include-group']))]
def listed(name): return files('requirements-%s.txt' % name, 'requirements_%s.txt' % name, '%s-requirements.txt' % name, 'requirements/%s.txt' % name)

name = next((name for name in ('test', 'tests', 'testing', 'dev') if name in extras or name in groups or listed(name)), None)
wanted = [word for file in files('requirements.txt') + listed(name) for word in ('-r', file)] + (group(name) if name in groups else [])
if 'build-system' in toml or (project and os.path.isdir('src')) or files('setup.py'):
    wanted += ['-e', '.[%s]' % name if name in extras else '.' if project else '.[test,tests,testing]']
else:
    wanted += project.get('dependencies', []) + extras.get(name, [])
wanted += sys.argv[1:]
sys.exit(subprocess.call([sys.executable, '-m', 'pip', 'install', '--quiet', '--no-input', '--disable-pip-version-check', *wanted]) if wanted else 0)
`;

/** Whether a file declares Python packages. */
export const pythonManifest =
  /^(?:pyproject\.toml|setup\.py|(?:\w+-)?requirements(?:[-_]\w+)?\.txt|requirements\/\w+\.txt)$/;

export const createVenv = (venv: string): Command => ({
  argv: ['python3', '-I', '-m', 'venv', venv],
  text: 'python3 -m venv',
});

export const pipInstall = (venv: string, more: readonly string[]): Command => ({
  argv: [join(venv, 'bin/python'), '-I', '-c', installer, ...more],
  text: 'pip install',
});
