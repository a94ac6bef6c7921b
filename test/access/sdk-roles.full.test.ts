// The table of roles in docs/operations/security.md is true for every method of the client: with each login, a call
// either succeeds, or fails permanently without an effect. Redis denies nothing in either case.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Client } from '../../src/index.js';
import { DeployedWorld } from '../support/deployed-world.js';
import { postgresSettings } from '../support/postgres.js';
import { sampleOf } from '../support/seeds.js';
import { OFFERS, sdkCalls } from './sdk-calls.js';

jest.setTimeout(300_000);

const page = readFileSync(join(__dirname, '../../docs/operations/security.md'), 'utf8');
const table = /### Roles of SDK methods(.*?)###/s.exec(page)![1]!;
const ROLES = new Map(
  [...table.matchAll(/^\| (`.*) \| (.*) \|$/gm)].flatMap(([, methods, roles]) =>
    [...methods!.matchAll(/`(.*?)`/g)].map(([, method]) => [method!, roles!] as const),
  ),
);
const mayCall = (role: string, method: string): boolean =>
  (ROLES.get(method) ?? ROLES.get(method.replace(/\.\w+$/, '.*')))?.includes(role) ?? true;

/** These use no server of Muster, or are called only by Muster itself. */
const UNCHECKED =
  /^(close|onBehalfOf|transaction|(instance|callerContext|direct|identity)\..*|handoffs\.(give|ask|closeExpired))$/;

function methodsOf(client: Client): string[] {
  const membersOf = (object: object) =>
    Object.getOwnPropertyNames(Object.getPrototypeOf(object)).filter((name) => name !== 'constructor');
  return membersOf(client).flatMap((name) => {
    const member = Reflect.get(client, name);
    return typeof member === 'function' ? name : membersOf(member).map((method) => `${name}.${method}`);
  });
}

/** What the restricted methods change. */
async function settingsOf(admin: Client, name: string) {
  return {
    holders: (await admin.locks.get(`env:${name}`))?.holders.length,
    budgets: (await admin.tenants.list()).map(({ budget }) => budget),
    schedules: (await admin.schedules.list()).map(({ paused }) => paused),
    dead: await Promise.all(
      (await admin.tasks({ states: ['dead'], labels: { of: name } })).map(({ id }) => admin.workflows.steps(id)),
    ),
  };
}

describe.each(sampleOf(['with', 'without']))('%s PostgreSQL', (mode) => {
  const blobs = mkdtempSync(join(tmpdir(), 'muster-blobs-'));
  let w: DeployedWorld;
  let manager: Client;
  beforeAll(async () => {
    const postgres = mode === 'with' ? await postgresSettings() : {};
    w = await DeployedWorld.open({ settings: { ...postgres, MUSTER_BLOBS: pathToFileURL(blobs).href } });
    await w.join('ann', OFFERS, { release: 'r1' });
    const grants = { subscriptions: ['of-grant'], schedules: ['of-grant'], approvals: true };
    const kiosk = { name: 'kiosk', role: 'publisher', postgres: true };
    await w.logins.apply({ users: [kiosk, { ...kiosk, name: 'shop', ...grants }] });
    manager = await w.connect('manager');
  });
  afterAll(() => w.close().finally(() => rmSync(blobs, { recursive: true })));

  it.each(
    sampleOf(
      [
        ['agent', 'agent.ann'],
        ['grant', 'shop'],
        ['publisher', 'kiosk'],
        ['operator', 'operator'],
      ] as const,
      2,
    ),
  )('the table is true for the role %s', async (role, login) => {
    const name = `of-${role}`;
    const client = await w.connect(login);
    const calls = await sdkCalls(manager, name);
    expect(Object.keys(calls).sort()).toEqual(
      methodsOf(client)
        .filter((method) => !UNCHECKED.test(method))
        .sort(),
    );

    const failures: string[] = [];
    for (const [method, call] of Object.entries(calls)) {
      const isAllowed = mayCall(role, method);
      if (!isAllowed) {
        const before = await settingsOf(manager, name);
        const error = await Promise.resolve(call(client)).catch((thrown) => thrown);
        const message = expect.stringMatching(/role (operator|manager)|'approvals: true'/);
        expect({ method, error }).toMatchObject({ method, error: { code: 'FORBIDDEN', retryable: false, message } });
        expect([method, await settingsOf(manager, name)]).toEqual([method, before]);
      }
      // Later calls need its effect.
      await Promise.resolve(call(isAllowed ? client : manager)).catch((error) =>
        failures.push(`${method}: ${error.code} ${error.message}`),
      );
    }
    expect(failures).toEqual([]);
    const journal = await manager.instance.ports.journal.read({ limit: 1000 });
    expect(journal.filter(({ reason }) => reason === name)).toMatchObject([{ action: 'lock.free', outcome: 'done' }]);
  });
});
