// `muster access keys create|list|rotate|revoke`: manages API keys. A new secret is printed once. Without --json it is
// the only output on stdout, so that scripts can capture it.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { systemClock, systemNames } from '../../../../base/time/clock.js';
import { ApiKeys, type KeyView } from '../../../../core/access/api-keys.js';
import { ROLES, type Role } from '../../../../core/access/contract.js';
import { RedisKeyStore } from '../../../../core/access/redis-store.js';
import { currentActor } from '../../../../core/journal/actor.js';
import { Configuration } from '../../../../modules/storage/configuration/configuration.js';
import { savingKeys } from '../../../../modules/storage/configuration/stores.js';
import { quote, readDuration } from '../../input/option-values.js';
import { type Output, paint, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { withRedis } from '../../runtime/connections.js';

const DEFAULT_EXPIRES = '90d';
const DEFAULT_GRACE = '24h';

export const FIRST_KEY =
  "This is the first key of the installation, so the API and the dashboard now require credentials from this machine too. For your own, run 'muster access keys create --role admin --label me'.";

export async function keysCreate(output: Output, _: Args, options: Options): Promise<void> {
  const expires = text(options, 'expires') ?? DEFAULT_EXPIRES;
  await withKeys(output, async (keys) => {
    const isFirst = (await keys.list()).length === 0;
    const created = await keys.create({
      role: readRole(text(options, 'role') ?? ''),
      label: text(options, 'label') ?? '',
      agent: text(options, 'agent'),
      capabilities: options.capability as string[] | undefined,
      scope: {
        tenants: options.tenant as string[] | undefined,
        capabilities: options.only as string[] | undefined,
        may_leave: options.mayLeave as true | undefined,
      },
      expiresInMs: expires === 'never' ? undefined : readDuration(expires, '--expires'),
    });
    printKey(output, created);
    if (isFirst) output.note(FIRST_KEY);
  });
}

export async function keysRotate(output: Output, [id = '']: Args, options: Options): Promise<void> {
  const graceMs = readDuration(text(options, 'grace') ?? DEFAULT_GRACE, '--grace');
  printKey(output, await withKeys(output, (keys) => keys.rotate(id, graceMs)));
}

export async function keysRevoke(output: Output, [id = '']: Args, options: Options): Promise<void> {
  const record = await withKeys(output, (keys) => keys.revoke(id, text(options, 'reason') ?? ''));
  output.result(record, () => `Revoked '${id}' (${record.label}). All API processes reject it within 5 s.`);
}

export async function keysList(output: Output): Promise<void> {
  const all = await withKeys(output, (keys) => keys.list());
  output.result(all, () =>
    all.length === 0
      ? "No API keys. Create one with 'muster access keys create'."
      : table(['id', 'role', 'agent', 'may offer', 'state', 'expires', 'created by', 'label', 'scope'], all.map(row)),
  );
}

/** How many names of a list the table shows; --json has all. */
const MAX_SHOWN = 3;

function some(names: readonly string[]): string {
  const more = names.length > MAX_SHOWN ? [`+${names.length - MAX_SHOWN}`] : [];
  return [...names.slice(0, MAX_SHOWN), ...more].join(' ');
}

function row({ id, role, agent, capabilities = [], scope, state, expires_at, created_by, label }: KeyView): string[] {
  const limits = [
    scope?.tenants && `tenant ${some(scope.tenants)}`,
    scope?.capabilities && `only ${some(scope.capabilities)}`,
    scope?.any_capability && 'any capability',
    scope?.may_leave && 'may leave',
  ];
  const within = limits.filter((limit) => limit !== undefined).join(', ');
  const shown = state === 'valid' ? paint.green(state) : paint.dim(state);
  return [id, role, agent ?? '', some(capabilities), shown, expires_at ?? 'never', created_by, label, within];
}

function printKey(output: Output, { record, key }: { readonly record: KeyView; readonly key: string }): void {
  output.result({ ...record, key }, () => key);
  if (output.json) return;
  const until = record.previous_until === undefined ? '' : ` The old secret is valid until ${record.previous_until}.`;
  output.note(`Key '${record.id}' (${record.role}). Save it now: it is not shown again.${until}`);
}

function readRole(given: string): Role {
  const found = ROLES.find((role) => role === given);
  if (found === undefined)
    throw InvalidInput('--role', `${quote(given)} is not a role; use one of ${ROLES.join(', ')}`);
  return found;
}

function withKeys<T>(output: Output, work: (keys: ApiKeys) => Promise<T>): Promise<T> {
  return withRedis(async ({ config, redis, keys, postgres, journal }) => {
    const report = (problem: string): void => output.note(problem);
    const configuration = postgres && new Configuration({ redis, keys, postgres, report });
    // This command runs no recovery, which would need RabbitMQ.
    await configuration?.restore(['key']).catch((error) => report(`Using the keys in Redis: ${errorMessage(error)}`));
    const store = savingKeys(new RedisKeyStore(redis, keys), configuration);
    return work(new ApiKeys({ store, journal, clock: systemClock, names: systemNames, actor: currentActor(config) }));
  });
}
