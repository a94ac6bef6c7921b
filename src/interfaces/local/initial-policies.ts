/**
 * Gives a new private RabbitMQ its policies. It usually has no management API, so it imports them as definitions while
 * it starts. The files exist only until a start has succeeded, so existing data never gains or regains a policy.
 */
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const DEFINITIONS = 'initial-definitions.json';
export const ADVANCED_CONFIG = 'advanced.config';

interface InitialPolicies {
  readonly user: string;
  readonly password: string;
  readonly policies: readonly object[];
}

export const isFirstStart = (home: string): boolean =>
  readdirSync(home).length === 0 || existsSync(join(home, DEFINITIONS));

/**
 * `serverHome`: the path of `home` in the container, or relative to the server's working directory. RabbitMQ 3.10 cannot
 * read definitions from a path with non-ASCII characters, which an absolute path may have.
 */
export function writeInitialPolicies(
  home: string,
  serverHome: string,
  { user, password, policies }: InitialPolicies,
): void {
  const vhost = '/';
  // A node that imports definitions creates neither its default user nor its default virtual host.
  const definitions = {
    vhosts: [{ name: vhost }],
    users: [{ name: user, password, hashing_algorithm: 'rabbit_password_hashing_sha256', tags: 'administrator' }],
    permissions: [{ user, vhost, configure: '.*', write: '.*', read: '.*' }],
    policies: policies.map((policy) => ({ vhost, ...policy })),
  };
  writeFileSync(join(home, DEFINITIONS), JSON.stringify(definitions), { mode: 0o600 });
  const path = JSON.stringify(join(serverHome, DEFINITIONS));
  writeFileSync(join(home, ADVANCED_CONFIG), `[{rabbit, [{load_definitions, ${path}}]}].\n`);
}

export function removeInitialPolicies(home: string): void {
  for (const file of [ADVANCED_CONFIG, DEFINITIONS]) rmSync(join(home, file), { force: true });
}
