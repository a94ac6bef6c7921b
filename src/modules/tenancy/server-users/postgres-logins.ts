// Plans the logins in PostgreSQL: their passwords, their groups, and their removal.
import { scramSecret } from '../../../base/postgres/password.js';
import { groupsOf, quoted } from '../../../base/postgres/privileges.js';
import { list } from '../../../base/wording.js';
import { type ApplyOptions, surplusTest } from './apply.js';
import type { Passwords } from './definitions.js';
import { change, ifRole, type PostgresChange, type PostgresPlan } from './postgres-change.js';
import type { PostgresState } from './postgres-state.js';
import type { PostgresUser } from './postgres-users.js';

export interface LoginOptions extends Omit<ApplyOptions, 'vhost'> {
  /** Users of the roster that get no role. They lose the one that they have, also without `prune`. */
  readonly withoutRole?: readonly string[];
}

/** A manager then calls no function that another role has created under the name of a built-in one. */
const SEARCH_PATH = 'search_path=pg_catalog';

const loginWith = (password: string): string => `LOGIN PASSWORD '${scramSecret(password)}'`;

export const passwordChange = (name: string, password: string): PostgresChange =>
  change(name, `~ password of ${name}`, (query) => query(`ALTER ROLE ${quoted(name)} ${loginWith(password)}`));

export function planLogins(
  state: PostgresState,
  users: readonly PostgresUser[],
  passwords: Passwords,
  options: LoginOptions,
): PostgresPlan {
  const plans = [
    ...users.map((user) => planLogin(state, user, passwords[user.name]!, options.prefix)),
    ...planRemovals(state, users, options),
  ];
  return { changes: plans.flatMap(({ changes }) => changes), notes: plans.flatMap(({ notes }) => notes) };
}

function planLogin(state: PostgresState, user: PostgresUser, password: string, prefix: string): PostgresPlan {
  const { name } = user;
  const groups = groupsOf(prefix);
  const [role, group] = [quoted(name), groups[user.group]];
  const other = user.group === 'agents' ? groups.managers : groups.agents;
  const settings = user.group === 'managers' ? [SEARCH_PATH] : [];
  const rights = [
    `GRANT ${quoted(group)} TO ${role}`,
    ...settings.map((setting) => `ALTER ROLE ${role} IN DATABASE ${quoted(state.database.name)} SET ${setting}`),
  ].join('; ');
  const after = [`member of ${group}`, ...settings].join('  ');
  const found = state.roles.get(name);
  if (found === undefined) {
    const create = ifRole(name, 'is missing', `CREATE ROLE ${role} ${loginWith(password)}; ${rights}`);
    return { changes: [{ ...change(name, `+ user ${name}`, create), after }], notes: [] };
  }
  const changes = found.canLogIn ? [] : [passwordChange(name, password)];
  const own = found.groups.filter((one) => one === group || one === other);
  const before = [
    `member of ${own.join(', ') || 'no group'}`,
    ...settings.filter((one) => found.settings.includes(one)),
  ].join('  ');
  const leave = own.includes(other) ? `REVOKE ${quoted(other)} FROM ${role}; ` : '';
  if (before !== after) changes.push({ ...change(name, `~ permissions of ${name}`, leave + rights), before, after });
  const extras = [...found.powers, ...found.groups.filter((one) => !own.includes(one)).map((one) => `the role ${one}`)];
  const note = `In PostgreSQL, ${name} also has ${list(extras)}, which Muster did not grant. Next: revoke what it does not need.`;
  return { changes, notes: extras.length === 0 ? [] : [note] };
}

function planRemovals(
  { roles, administrator }: PostgresState,
  users: readonly PostgresUser[],
  { prefix, prune, keepsPools, withoutRole = [] }: LoginOptions,
): PostgresPlan[] {
  const { agents } = groupsOf(prefix);
  const isSurplus = surplusTest(prefix, users, keepsPools);
  const surplus = [...roles.values()].filter(
    ({ name, groups }) => groups.includes(agents) && (withoutRole.includes(name) || (prune && isSurplus(name))),
  );
  return surplus.map(({ name, isControlled, isUsedHere, isUsedElsewhere }) => {
    const role = quoted(name);
    // Only a member of a role may end its sessions, which would outlive the role.
    const join = isControlled ? '' : `; GRANT ${role} TO ${quoted(administrator.name)}`;
    // Its objects are neither deleted nor adopted: they may be data, or functions that would run as their new owner.
    const isKept = isUsedHere || isUsedElsewhere;
    const removal = change(
      name,
      `- user ${name}`,
      ifRole(name, 'exists', `ALTER ROLE ${role} NOLOGIN${join}`),
      (query) => query('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1', [name]),
      ifRole(name, 'exists', isKept ? `REVOKE ${quoted(agents)} FROM ${role}` : `DROP ROLE ${role}`),
    );
    const note = `The role ${name} stays in PostgreSQL without a login, because it owns objects or has privileges of its own. Next: DROP ROLE ${role} lists them.`;
    return { changes: [removal], notes: isKept ? [note] : [] };
  });
}
