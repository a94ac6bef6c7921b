/**
 * Installs packages on Debian and Ubuntu, as root, without starting their system services. find-servers.ts uses it as a
 * last resort, and the tests use it for clients in other languages.
 */
import { execFile, execFileSync } from 'node:child_process';
import { accessSync, constants, existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { logProgress } from './log-progress.js';

const SCRIPT = join(__dirname, 'install-packages.sh');

export interface InstallOptions {
  readonly log: (line: string) => void;
  /** Overrides the path of Debian's policy-rc.d, for tests. */
  readonly policyFile?: string;
  readonly env?: NodeJS.ProcessEnv;
}

/** Whether this process may install packages: root, Debian or Ubuntu, apt-get present, not switched off. */
export function mayInstall(env: NodeJS.ProcessEnv = process.env): boolean {
  if (env.MUSTER_INSTALL === 'never' || process.getuid?.() !== 0 || !existsSync('/etc/debian_version')) return false;
  return (env.PATH ?? '').split(delimiter).some((directory) => isExecutable(join(directory, 'apt-get')));
}

/** Those of `names` that are not installed. */
export function missingPackages(names: readonly string[]): string[] {
  return names.filter((name) => {
    try {
      const status = execFileSync('dpkg-query', ['-s', name], {
        encoding: 'utf8',
        stdio: ['ignore', 'pipe', 'ignore'],
      });
      return !/^Status: install ok installed$/m.test(status);
    } catch {
      return true;
    }
  });
}

/**
 * Installs packages. Rejects with the last lines of apt-get's output. Restores the machine's service policy in any
 * case.
 */
export function installPackages(names: readonly string[], options: InstallOptions): Promise<void> {
  const { log, policyFile, env = process.env } = options;
  log(`System: installing ${names.join(' and ')} with apt-get (as files only: no service is started)`);
  const installing = new Promise<void>((resolve, reject) => {
    const args = [SCRIPT, ...(policyFile === undefined ? [] : ['--policy', policyFile]), ...names];
    execFile('/bin/sh', args, { env, maxBuffer: 64 * 1024 * 1024 }, (error, stdout, stderr) => {
      if (!error) return resolve();
      const last = `${stdout}\n${stderr}`.trimEnd().split('\n').slice(-8).join('\n  ');
      reject(
        new Error(
          `apt-get could not install ${names.join(' ')}, so they are still missing. Its last lines:\n  ${last}\n` +
            `Next: apt-get update && apt-get install -y --no-install-recommends ${names.join(' ')}`,
        ),
      );
    });
  });
  return logProgress('System: installing', log, installing);
}

export function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
