// Webhooks, topic triggers, guests, guards and notifications, with the least-privilege user of each role.

import type { Client } from '../../src/app/client/client.js';
import { findGuard } from '../../src/core/policies/untrusted/guard.js';
import { capability } from '../../src/core/worker/capability.js';
import { Guest } from '../../src/modules/tenancy/exposure/guest.js';
import { type Environment, muster } from '../interfaces/cli/terminal.js';
import { openReceiver, type Receiver, url_env } from '../modules/automation/notifications/support.js';
import { fromGitHub, GITHUB, post, useSecrets } from '../modules/automation/triggers/deliveries.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { LockedWorld } from './locked-world.js';

describe('work from outside', () => {
  useSecrets();
  let locked: LockedWorld;
  let receiver: Receiver;
  let operator: Client;
  let api: Client;
  beforeAll(async () => {
    receiver = await openReceiver();
    locked = await LockedWorld.start();
    await locked.apply();
    await locked.startManager();
    operator = await locked.w.connect('cli', locked.settings('operator'));
    api = await locked.w.connect('api', locked.settings('manager'));
  }, 300_000);
  afterAll(async () => {
    await locked.stop();
    receiver.close();
  });

  const run = (...words: string[]) => muster(words, locked.settings('operator') as unknown as Environment);
  const held = async () =>
    (
      await eventually(
        () => operator.approvals(),
        (found) => found.length > 0,
      )
    )[0]!.task;

  it('passes from a webhook through a topic to a guard, which notifies the operator', async () => {
    const work = capability('work').handle((_, { client }) => client.publish('triaged', {}).then(() => null));
    const other = capability('other', { untrusted: 'ask' }).handle((_, { untrusted }) => untrusted!.source);
    await locked.w.join('ann', work, {}, locked.settings('agent.ann'));
    const bob = await locked.w.join('bob', other, {}, locked.settings('agent.bob'));
    expect((await run('notification', 'set', 'ops', '--on', 'approval.requested', '--url-env', url_env)).code).toBe(0);
    expect(await operator.notifications.test('ops')).toMatchObject({ delivered: true });
    await operator.triggers.set({ name: 'pr', when: GITHUB, task: { capability: 'work' } });
    await operator.triggers.set({ name: 'ship', when: { topic: 'triaged' }, task: { capability: 'other' } });
    await eventually(
      () => operator.triggers.get('ship'),
      (trigger) => trigger?.problem === undefined,
    );
    const http = await serving(api);
    expect((await post(http.api.url, 'pr', await fromGitHub({}))).body).toMatchObject({ outcome: 'started' });
    await http.stop();
    await receiver.got('approval.requested', 1);
    const task = await held();
    expect((await run('task', 'approve', task)).code).toBe(0);
    expect(await operator.result(task)).toBe('webhook:pr');
    // The guard outlasts its agent.
    await bob.stop();
    const ann = await locked.w.connect('ann', locked.settings('agent.ann'));
    expect(await findGuard(ann.instance, 'other')).toBe('ask');
  });

  it('starts for a guest while its agent restarts, and marks the handler that reads it', async () => {
    const page = capability('page', { expose: ['mcp'] }).handle(() => 'page');
    const join = (id: string) => locked.w.join(id, page, {}, locked.settings('pool.web'));
    await (await join('web-1')).stop();
    const principal = { kind: 'key', id: 'a1b2', roles: ['guest'] } as never;
    const guest = new Guest(api.instance, 'mcp', {
      principal,
      traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`,
    });
    const id = await guest.submit('page', {});
    await join('web-2');
    const sell = capability('sell', { untrusted: 'ask' }).handle((_, { client }) => client.result(id));
    await locked.w.join('shop-1', sell, {}, locked.settings('pool.shop'));
    const task = await operator.submit('sell');
    await operator.approve(await held());
    expect(await operator.result(task)).toBe('page');
  });
});
