// `muster access render|apply`: prints RabbitMQ and Redis users as configuration, or updates the running servers.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { EarlierVersion, InvalidConfig, InvalidInput } from '../../../../base/errors/errors.js';
import { errorMessage, errorRecord } from '../../../../base/errors/record.js';
import { type Config, loadConfig, refusePlaintext } from '../../../../base/process/config.js';
import { isCluster } from '../../../../base/redis/address.js';
import { list } from '../../../../base/wording.js';
import { FormatStore } from '../../../../core/formats/redis-store.js';
import { currentActor } from '../../../../core/journal/actor.js';
import { planAddressPolicy } from '../../../../modules/tenancy/server-users/address-policy.js';
import { makeChanges, planAccess } from '../../../../modules/tenancy/server-users/apply.js';
import { lostInRedis, type RedisChange } from '../../../../modules/tenancy/server-users/apply-redis.js';
import { type BrokerUser, brokerUsers } from '../../../../modules/tenancy/server-users/broker-users.js';
import { aclFile, definitions, script } from '../../../../modules/tenancy/server-users/definitions.js';
import { openManagement, vhostOf } from '../../../../modules/tenancy/server-users/management.js';
import { patternWarnings, renderWarnings } from '../../../../modules/tenancy/server-users/pattern-limit.js';
import { type RedisUser, redisUsers } from '../../../../modules/tenancy/server-users/redis-users.js';
import { type Roster, rosterOf } from '../../../../modules/tenancy/server-users/roster.js';
import { refuseLossyServers } from '../../../../modules/views/overview/lossy-servers.js';
import { readRosterFile } from '../../input/roster-file.js';
import { type Output, paint } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { withRedis, withStores } from '../../runtime/connections.js';
import { setupStep } from '../../runtime/retry-while-unreachable.js';
import { planRoles } from './postgres-roles.js';
import { RedisUserChanges } from './redis-users.js';
import { type Secrets, withSecrets, writePrivateFile } from './secrets-file.js';

interface Users {
  readonly config: Config;
  readonly vhost: string;
  readonly broker: readonly BrokerUser[];
  readonly redis: (inCluster: boolean) => readonly RedisUser[];
  readonly secrets: Secrets;
  readonly roster: Roster;
}

const FORMATS = ['definitions', 'script', 'redis', 'passwords'] as const;

export async function accessRender(output: Output, _: Args, options: Options): Promise<void> {
  const format = FORMATS.find((known) => known === (options.format ?? 'definitions'));
  if (format === undefined) throw InvalidInput('--format', `use one of ${FORMATS.join(', ')}`);
  return withUsers(options, (users) => render(output, users, format, options));
}

function render(output: Output, users: Users, format: (typeof FORMATS)[number], options: Options): void {
  const { broker, secrets, vhost, config } = users;
  const redis = users.redis(config.REDIS_URL !== undefined && isCluster(config.REDIS_URL));
  const { passwords } = secrets;
  for (const warning of renderWarnings(broker)) output.note(warning);
  secrets.saveNew();
  const texts = {
    definitions: `${JSON.stringify(definitions(broker, passwords, vhost, config.MUSTER_PREFIX), undefined, 2)}\n`,
    script: script(broker, vhost),
    redis: aclFile(redis, passwords),
    passwords: broker.map(({ name }) => `${name} ${passwords[name]}\n`).join(''),
  };
  const directory = text(options, 'out');
  if (directory === undefined) {
    output.result({ format, text: texts[format] }, () => texts[format].trimEnd());
    return;
  }
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const files = {
    'definitions.json': texts.definitions,
    'rabbitmqctl.sh': texts.script,
    'users.acl': texts.redis,
    passwords: texts.passwords,
  };
  for (const [name, content] of Object.entries(files)) writePrivateFile(join(directory, name), content);
  output.result({ directory, files: Object.keys(files), users: broker.map(({ name }) => name) }, () => [
    `Wrote ${broker.length} RabbitMQ users and ${redis.length} Redis users to ${directory}:`,
    '  definitions.json  for rabbitmqctl import_definitions, or load_definitions in rabbitmq.conf',
    '  rabbitmqctl.sh    the same as a script: sh rabbitmqctl.sh < passwords',
    '  users.acl         for aclfile in redis.conf',
    '  passwords         give each password to its agent, then delete the file',
  ]);
}

export const accessApply = setupStep((output, _, options) =>
  withUsers(options, (users) => apply(output, users, options)),
);

/** Succeeds even if a replica is unreachable: the primary is up to date, so a waiting deployment can continue. */
async function apply(output: Output, users: Users, options: Options): Promise<void> {
  const { config, vhost, broker, redis, secrets, roster } = users;
  const url = text(options, 'management') ?? config.MUSTER_MANAGEMENT_URL;
  if (url === undefined) throw InvalidConfig('MUSTER_MANAGEMENT_URL is not set; set it, or use --management');
  if (!URL.canParse(url)) throw InvalidInput('--management', 'it is not a URL');
  refusePlaintext('--management', url, config);
  const dry = options.dryRun === true;
  const how = {
    prefix: config.MUSTER_PREFIX,
    prune: options.prune === true,
    rotate: options.rotate === true,
    // The registry has no information about pools.
    keepsPools: options.fromRegistry === true,
  };
  if (how.prune && roster.agents.length === 0)
    throw InvalidInput(
      '--prune',
      'the roster has no agents, so all agents would lose their logins; correct the roster, or remove users manually',
    );
  const { passwords } = secrets;
  const management = openManagement(url);
  const plan = await planAccess(management, broker, passwords, { vhost, ...how });
  const policy = await planAddressPolicy(management, vhost, how.prefix);
  const brokerChanges = [...policy, ...plan.changes];
  const roles = options.postgres === true ? await planRoles(config, roster, passwords, how) : undefined;
  const redisChanges = options.redis === true ? await RedisUserChanges.plan(redis, passwords, how) : undefined;
  try {
    refuseOtherPasswords(secrets, [...plan.differing, ...(redisChanges?.differing ?? []), ...(roles?.differing ?? [])]);
    const lostThere = lostInRedis(redisChanges?.changes ?? []);
    if (options.force !== true) {
      refuseLossInUse(plan.inUse);
      if (lostThere.length > 0 && !dry) await refuseEarlierFleet();
    }
    const all = [...brokerChanges, ...(redisChanges?.changes ?? []), ...(roles?.changes ?? [])];
    const journalNotes: string[] = [];
    if (!dry) {
      // Save the passwords before setting them on the servers, so that they cannot be lost.
      secrets.saveNew();
      let outcome = 'done';
      try {
        await makeChanges(management, brokerChanges);
        await redisChanges?.make();
        await roles?.make();
      } catch (error) {
        outcome = `stopped before the end: ${errorRecord(error).code}`;
        throw error;
      } finally {
        journalNotes.push(...(await addToJournal(config, all, outcome)));
      }
    }
    const notes = [
      ...[...plan.lost, ...lostThere].map((sentence) => `${sentence}.`),
      ...patternWarnings(broker),
      ...(redisChanges?.notes ?? []),
      ...(roles?.notes ?? []),
      ...journalNotes,
    ];
    output.result({ dry_run: dry, changes: all.map(shown), notes }, () => [
      ...all.flatMap(({ what, before, after }) => [
        paint.bold(what),
        ...(before === undefined ? [] : [paint.red(`  - ${before}`)]),
        ...(after === undefined ? [] : [paint.green(`  + ${after}`)]),
      ]),
      all.length === 0 ? 'Nothing to change.' : `${all.length} changes ${dry ? 'would be made' : 'made'}.`,
      ...notes.map((note) => paint.yellow(note)),
    ]);
    // In a deployment, this may be the only process that sees the policies. It comes last, so that logins can be repaired.
    if (!dry) await refuseLossyServers({ ...config, MUSTER_MANAGEMENT_URL: url });
  } finally {
    redisChanges?.disconnect();
  }
}

type Shown = Pick<RedisChange, 'what' | 'before' | 'after'>;
/** Omits the request that applies the change, because it contains a password hash. */
const shown = ({ what, before, after }: Shown): Shown => JSON.parse(JSON.stringify({ what, before, after }));

/**
 * Adds a journal entry per user. The journal is in Redis, and this command may be needed to repair Redis logins, so a
 * failed write returns a warning instead of throwing.
 */
async function addToJournal(
  config: Config,
  changes: readonly (Shown & { readonly user: string })[],
  outcome: string,
): Promise<string[]> {
  const users = [...new Set(changes.map(({ user }) => user))];
  if (users.length === 0) return [];
  try {
    await withRedis(async ({ journal }) => {
      for (const object of users) {
        const details = { changes: changes.filter(({ user }) => user === object).map(shown) };
        await journal.append({ actor: currentActor(config), action: 'access.apply', object, outcome, details });
      }
    });
    return [];
  } catch (error) {
    return [`The changes are not in the journal: ${errorMessage(error)}`];
  }
}

/** Redis does not show which keys a login uses, but an earlier version uses some that this one does not grant. */
async function refuseEarlierFleet(): Promise<void> {
  const outdated = await withRedis(({ redis, keys }) => new FormatStore(redis, redis, keys).outdated());
  if (outdated.length > 0) throw EarlierVersion(list(outdated));
}

function refuseLossInUse(uses: readonly string[]): void {
  if (uses.length === 0) return;
  throw InvalidInput(
    'The roster',
    `it removes rights that are in use, so nothing was changed: ${list(uses, 10)}; ` +
      "add the missing entry under 'capabilities' or 'subscriptions', or 'events: true'; " +
      'or first stop the processes that use them; --force cuts them off',
  );
}

/** Throws INVALID_INPUT if the passwords of existing users differ from those in the file. */
function refuseOtherPasswords({ place }: Secrets, names: readonly string[]): void {
  const differing = [...new Set(names)];
  if (differing.length === 0) return;
  throw InvalidInput(
    '--secrets',
    `${list(differing, 5)} ${differing.length === 1 ? 'exists' : 'exist'} with a password different from the one in ${place}; ` +
      'if they belong to another installation, give this one its own MUSTER_PREFIX; otherwise use their passwords, ' +
      'or --rotate, which sets new ones that you must then pass to the agents',
  );
}

async function withUsers<T>(options: Options, work: (users: Users) => T | Promise<T>): Promise<T> {
  const config = loadConfig();
  const prefix = config.MUSTER_PREFIX;
  const roster = await rosterFrom(options);
  const broker = brokerUsers(prefix, roster);
  const vhost = text(options, 'vhost') ?? vhostOf(config.AMQP_URL);
  const redis = (inCluster: boolean): RedisUser[] => redisUsers(prefix, roster, inCluster);
  return withSecrets(text(options, 'secrets'), broker, { isDryRun: options.dryRun === true }, (secrets) =>
    work({ config, vhost, broker, redis, secrets, roster }),
  );
}

async function rosterFrom(options: Options): Promise<Roster> {
  const file = text(options, 'agents');
  if ((file === undefined) === (options.fromRegistry !== true))
    throw InvalidInput('The roster', 'use either --agents with a file, or --from-registry for the registered agents');
  if (file === undefined) return withStores(async ({ agents }) => rosterOf(await agents.all()));
  return readRosterFile(file).content;
}
