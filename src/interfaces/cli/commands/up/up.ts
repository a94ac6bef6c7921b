/**
 * `muster up`: starts a fleet for this folder, prints usage hints, and stops it on Ctrl-C. Data is kept in `.muster`.
 */

import { join } from 'node:path';
import { InvalidConfig } from '../../../../base/errors/errors.js';
import { fromEnvironment, loadConfig } from '../../../../base/process/config.js';
import { missingPackage } from '../../../../base/process/packages.js';
import { redactUrl } from '../../../../base/redis/address.js';
import { postgresDataVersion } from '../../../local/postgres.js';
import { type Addresses, type Fleet, startFleet } from '../../fleet/fleet.js';
import { claimFolder, type FolderClaim } from '../../fleet/muster-folder.js';
import { dashboardUrl } from '../../output/dashboard-address.js';
import { type Output, paint, pairs } from '../../output/output.js';
import type { Action, Options } from '../../program/command.js';
import { type Interruption, listenForInterrupt, untilInterrupted } from '../../runtime/end-signals.js';
import { sampleAgentIds } from '../../samples/load.js';

const DRAIN_MS = 5_000;

export const up: Action = async (output, _words, options) => {
  const interruption = listenForInterrupt();
  const claim = claimFolder(process.cwd(), 'muster up');
  try {
    return await runFleet(claim, options, output, interruption);
  } finally {
    claim.release();
  }
};

async function runFleet(
  claim: FolderClaim,
  options: Options,
  output: Output,
  interruption: Interruption,
): Promise<number> {
  const withAgents = options.agents === true;
  const prefix = loadConfig().MUSTER_PREFIX;
  const servicesDirectory = join(claim.path, 'data');
  const starting = startFleet({
    addresses: addressesFromEnvironment(),
    postgres: choosePostgres(options.postgres === true, servicesDirectory),
    prefix,
    servicesDirectory,
    processesDirectory: join(claim.path, 'fleet'),
    keepData: true,
    agents: withAgents ? sampleAgentIds() : [],
    drainMs: DRAIN_MS,
    log: (line) => output.note(line),
    signal: interruption.signal,
  });
  const fleet = await Promise.race([starting, untilInterrupted(interruption)]);
  if (fleet === undefined) {
    // Interrupting RabbitMQ during startup would force it to repair its data on the next start.
    output.note('Stopping as soon as the servers have started. Press Ctrl-C again to kill them immediately.');
    const started = await starting.catch((error) => {
      if (error !== interruption.signal.reason) throw error;
    });
    await started?.stop();
    return interruption.exitCode;
  }
  const settings = {
    ...fleet.addresses,
    MUSTER_PREFIX: prefix,
    pid: process.pid,
    metrics: fleet.metricsUrl,
    api: fleet.apiUrl,
  };
  claim.writeSettings(settings);
  const page = fleet.apiUrl && dashboardUrl(fleet.apiUrl);
  output.result({ ...settings, ...shown(fleet), page }, () => welcome(fleet, withAgents));
  await untilInterrupted(interruption);
  output.note('Stopping.');
  claim.release();
  await fleet.stop();
  return 0;
}

/** The URL of an existing server, or whether to start a private one. */
function choosePostgres(isRequested: boolean, servicesDirectory: string): string | boolean {
  const existing = postgresFromEnvironment();
  if (existing !== undefined) return existing;
  if (addressesFromEnvironment() !== undefined) {
    if (!isRequested) return false;
    throw InvalidConfig(
      '--postgres starts a private server, which other processes that use AMQP_URL and REDIS_URL would not find; ' +
        'set MUSTER_POSTGRES_URL for all of them, or unset AMQP_URL and REDIS_URL',
    );
  }
  // Without its PostgreSQL, a folder would seem to have lost what is stored there.
  if (!isRequested && postgresDataVersion(servicesDirectory) === undefined) return false;
  const missing = missingPackage('Storing states of workflows in PostgreSQL');
  if (missing !== undefined) throw missing;
  return true;
}

/** Ignores any `muster up` in a parent folder. */
const postgresFromEnvironment = (): string | undefined =>
  fromEnvironment('MUSTER_POSTGRES_URL')?.trim() ? loadConfig().MUSTER_POSTGRES_URL : undefined;

/**
 * The addresses from the environment, ignoring any `muster up` in a parent folder. loadConfig() has checked that both
 * or neither are set.
 */
export function addressesFromEnvironment(): Addresses | undefined {
  const { AMQP_URL, REDIS_URL, source } = loadConfig();
  if (source !== 'environment' || AMQP_URL === undefined || REDIS_URL === undefined) return undefined;
  return { AMQP_URL, REDIS_URL };
}

/** The addresses to print. Those from the environment are redacted, because the output may be logged. */
function shown({ addresses }: Fleet): Addresses {
  const { AMQP_URL, REDIS_URL } = addresses;
  const postgres = addresses.MUSTER_POSTGRES_URL && postgresFromEnvironment();
  return {
    ...addresses,
    ...(addressesFromEnvironment() && {
      AMQP_URL: AMQP_URL.split(',').map(redactUrl).join(','),
      REDIS_URL: redactUrl(REDIS_URL),
    }),
    // Its query may have a password too.
    ...(postgres && { MUSTER_POSTGRES_URL: redactUrl(postgres.split('?')[0]!) }),
  };
}

export function addressLines(fleet: Fleet): string[] {
  const { AMQP_URL, REDIS_URL, MUSTER_POSTGRES_URL } = shown(fleet);
  return pairs([
    ['AMQP_URL', AMQP_URL],
    ['REDIS_URL', REDIS_URL],
    ['MUSTER_POSTGRES_URL', MUSTER_POSTGRES_URL],
    ['dashboard', fleet.apiUrl && dashboardUrl(fleet.apiUrl)],
    ['HTTP API', fleet.apiUrl && `${fleet.apiUrl}, reference at ${fleet.apiUrl}/docs`],
    ['metrics', fleet.metricsUrl],
    ['logs', fleet.logDirectory],
  ]);
}

function welcome(fleet: Fleet, withAgents: boolean): string[] {
  const first = withAgents
    ? `npx muster submit code-review --input '{"repo": "/absolute/path/of/a/git/repository", "base": "HEAD~1", "head": "HEAD"}' --wait`
    : 'npx muster agent run FILE --watch';
  const hint = withAgents
    ? `These sample agents are running: ${sampleAgentIds().join(', ')}.`
    : 'No agents are running yet: start your own in this folder, or restart with --agents for the samples. Submitted tasks wait until an agent is available.';
  return [
    '',
    `${paint.green('Muster is up.')} ${hint}`,
    '',
    'In another terminal, in this folder:',
    `  ${paint.bold(first)}`,
    `  ${paint.bold('npx muster task list')}`,
    `  ${paint.bold('npx muster agent list')}`,
    `  ${paint.bold('npx muster events')}`,
    `  ${paint.bold('npx muster open')}                    # the dashboard`,
    '',
    ...addressLines(fleet),
    '',
    'Ctrl-C stops everything; the data stays in .muster/data for the next `muster up`.',
  ];
}
