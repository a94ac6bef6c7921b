// A fleet with a least-privilege user for each participant, on a private RabbitMQ and Redis, set up with the operator's
// commands.
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ChannelModel } from 'amqplib';
import { type Manager, serve } from '../../src/app/client/serve.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { type Environment, environmentOf, json, type Printed } from '../interfaces/cli/terminal.js';
import { strangerAt } from '../support/amqp.js';
import { type Settings, type World, world } from '../support/world.js';
import { Authority } from './certificates.js';

export const ROSTER = {
  agents: [
    { id: 'ann', capabilities: ['work', 'review'] },
    { id: 'bob', capabilities: ['other'] },
    { id: 'ops/cy', capabilities: ['relay'] },
    // May not submit any tasks.
    { id: 'cut', capabilities: ['lone'], submits: [] },
    { id: 'bus', capabilities: ['shout'], kind: 'bus' },
    { id: 'web', pool: true, capabilities: ['page'] },
    { id: 'shop', pool: true, capabilities: ['sell'] },
    { id: 'greeter', pool: true, capabilities: ['greet'] },
    { id: 'desk', pool: true, capabilities: ['shout'], kind: 'bus' },
  ],
};

export interface SecureServices extends Services {
  readonly authority: Authority;
  readonly tlsPorts: { readonly amqps: number; readonly rediss: number };
}

let servers: Promise<SecureServices> | undefined;
let users = 0;

/**
 * A private RabbitMQ with its management API, and a Redis: one pair for all suites of a test file, which each suite
 * releases. Both also listen with TLS, where they require a certificate from `authority`.
 */
export function takeServers(): Promise<SecureServices> {
  users += 1;
  servers ??= start();
  return servers;
}

async function start(): Promise<SecureServices> {
  const authority = new Authority('Muster Test');
  const server = authority.sign('broker');
  const [amqps, rediss] = (await freePorts([undefined, undefined])) as [number, number];
  const services = await startServices({
    directory: mkdtempSync(join(tmpdir(), 'muster-locked-')),
    managementPlugin: true,
    rabbitmqPlugins: ['rabbitmq_auth_mechanism_ssl'],
    saveCpu: true,
    rabbitmqLines: [
      // The tests wait for the management API's statistics. Default: 5 s.
      'collect_statistics_interval = 500',
      `listeners.ssl.local = 127.0.0.1:${amqps}`,
      `ssl_options.cacertfile = ${authority.ca}`,
      `ssl_options.certfile = ${server.cert}`,
      `ssl_options.keyfile = ${server.key}`,
      'ssl_options.verify = verify_peer',
      'ssl_options.fail_if_no_peer_cert = true',
      'auth_mechanisms.1 = PLAIN',
      'auth_mechanisms.2 = AMQPLAIN',
      'auth_mechanisms.3 = EXTERNAL',
      'ssl_cert_login_from = common_name',
    ],
    redisLines: [
      `tls-port ${rediss}`,
      `tls-cert-file ${server.cert}`,
      `tls-key-file ${server.key}`,
      `tls-ca-cert-file ${authority.ca}`,
      'tls-auth-clients yes',
    ],
  });
  return Object.assign(services, { authority, tlsPorts: { amqps, rediss } });
}

export async function giveServersBack(): Promise<void> {
  users -= 1;
  if (users === 0) await (await servers)?.stop();
}

export class LockedWorld {
  readonly services: Services;
  readonly w: World;
  readonly #secrets: string;
  readonly #roster: string;
  #manager: Manager | undefined;
  readonly #connections: ChannelModel[] = [];

  private constructor(services: Services, w: World, folder: string) {
    this.services = services;
    this.w = w;
    this.#secrets = join(folder, 'secrets.json');
    this.#roster = join(folder, 'roster.json');
    writeFileSync(this.#roster, JSON.stringify(ROSTER));
  }

  static async start(): Promise<LockedWorld> {
    const services = await takeServers();
    const w = await world({ amqpUrl: services.amqpUrl, redisUrl: services.redisUrl });
    return new LockedWorld(services, w, mkdtempSync(join(tmpdir(), 'muster-secrets-')));
  }

  get prefix(): string {
    return this.w.prefix;
  }

  /** The operator's settings, with full permissions. */
  get environment(): Environment {
    return { ...environmentOf(this.w), MUSTER_MANAGEMENT_URL: this.services.managementUrl };
  }

  apply(...more: string[]): Promise<{ code: number | null; document: { changes: { what: string }[] }; err: string }> {
    return json(
      ['access', 'apply', '--agents', this.#roster, '--secrets', this.#secrets, '--redis', ...more],
      this.environment,
    );
  }

  /** Replaces the roster that apply() reads. */
  writeRoster(roster: object): void {
    writeFileSync(this.#roster, JSON.stringify(roster));
  }

  render(...more: string[]): string[] {
    return ['access', 'render', '--agents', this.#roster, '--secrets', this.#secrets, ...more];
  }

  /** The user `name` of the prefix: 'agent.ann', 'manager'. */
  login(name: string): { user: string; password: string } {
    const user = `${this.prefix}.${name}`;
    const password = (JSON.parse(readFileSync(this.#secrets, 'utf8')) as Record<string, string>)[user]!;
    return { user, password };
  }

  settings(name: string): Settings {
    const { user, password } = this.login(name);
    const as = (url: string): string => {
      const { protocol, host } = new URL(url);
      return `${protocol}//${encodeURIComponent(user)}:${password}@${host}`;
    };
    const addresses = { AMQP_URL: as(this.services.amqpUrl!), REDIS_URL: as(this.services.redisUrl!) };
    const topology = name === 'manager' ? 'create' : 'check';
    return { ...this.w.settings, ...addresses, MUSTER_TOPOLOGY: topology, MUSTER_IDENTITY: 'required' };
  }

  async startManager(): Promise<Manager> {
    this.#manager = await serve({ settings: this.settings('manager') });
    return this.#manager;
  }

  /** A raw connection with this login, for operations that Muster itself never performs. */
  async amqp(name: string): Promise<ChannelModel> {
    const model = await strangerAt(String(this.settings(name).AMQP_URL));
    this.#connections.push(model);
    return model;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#connections.map((model) => model.close().catch(() => undefined)));
    await this.w.close().catch(() => undefined);
    await this.#manager?.stop();
    await giveServersBack();
  }
}

export type { Printed };
