// Runs rabbitmqctl for a private RabbitMQ, with the environment of its process.
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import type { Services } from '../../src/interfaces/local/services.js';

const HOME = process.env.MUSTER_RABBITMQ_HOME;
const PLACES = [
  ...(HOME ? [`${HOME}/sbin/rabbitmqctl`] : []),
  '/usr/lib/rabbitmq/bin/rabbitmqctl',
  '/usr/sbin/rabbitmqctl',
];

export const hasRabbitmqctl = process.platform === 'linux' && PLACES.some((path) => existsSync(path));

/** The environment in which `rabbitmqctl` reaches the broker. undefined: not possible here, as in a container. */
export function shellOf(services: Services): Record<string, string> | undefined {
  const environment = `/proc/${services.pids.rabbitmq}/environ`;
  const program = PLACES.find((path) => existsSync(path));
  if (program === undefined || !existsSync(environment)) return undefined;
  const lines = readFileSync(environment, 'utf8').split('\0').filter(Boolean);
  const env = Object.fromEntries(
    lines.map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  );
  return { ...env, PATH: `${dirname(program)}:${env.PATH}` };
}

export function rabbitmqctlOf(services: Services): ((...args: string[]) => Promise<unknown>) | undefined {
  const env = shellOf(services);
  return env && ((...args) => promisify(execFile)('rabbitmqctl', args, { env }));
}
