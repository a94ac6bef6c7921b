// A guarded handler that is about to read untrusted data waits for the approval in memory.
import { type Context, capability } from 'muster';
import { HOUR, offer, outcome, result, start, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

let seen: string[];
beforeEach(() => {
  seen = [];
});

const browse = capability('browse').handle((_, context) => context.markUntrusted('web').then(() => 'page'));
const guarded = (read: (context: Context) => Promise<unknown>) =>
  capability('deploy', { untrusted: 'ask' }).handle(async (_, context) => {
    seen.push('start');
    await read(context);
    seen.push('read');
  });
const approve = (id: string, key?: string) => world.until(world.client.approve(id, { key }));
const questions = async () =>
  (await world.until(world.client.approvals())).flatMap(({ questions = {} }) => Object.values(questions));

const READS: Record<string, (context: Context) => Promise<unknown>> = {
  'marks itself': (context) => context.markUntrusted('web'),
  'awaits a subtask': (context) => context.subtask('page', 'browse', {}),
  'awaits a result with its client': async ({ client }) => client.result(await client.submit('browse')),
  'reads in once()': (context) => context.once('read', () => context.markUntrusted('web')),
};

describe.each(Object.keys(READS))('a handler that %s', (name) => {
  it('continues after the approval, and not before', async () => {
    await offer(browse, guarded(READS[name]!));
    const id = await start('deploy');
    await world.advance(HOUR);
    expect(seen).toEqual(['start']);
    await approve(id);
    await result(id);
    expect(seen).toEqual(['start', 'read']);
  });

  it('is cancelled by a refusal', async () => {
    await offer(browse, guarded(READS[name]!));
    const id = await start('deploy');
    await world.until(world.client.refuse(id, { reason: 'no' }));
    expect(await outcome(id)).toMatchObject({ status: 'cancelled' });
    expect(seen).toEqual(['start']);
  });
});

it('still needs the approval when its agent has stopped', async () => {
  const deploy = guarded(READS['marks itself']!);
  await offer(deploy);
  const id = await start('deploy');
  await stopAgents();
  await offer(deploy);
  await world.advance(HOUR);
  expect(seen).toEqual(['start']);
  await approve(id);
  await result(id);
  expect(seen).toEqual(['start', 'start', 'read']);
});

it('holds back the effects and questions of its other branches', async () => {
  const beside = (context: Context) =>
    Promise.all([
      context.markUntrusted('web'),
      context.once('pay', () => seen.push('paid')),
      context.approval('ship', { question: 'Ship it?' }),
    ]);
  await offer(guarded(beside));
  const id = await start('deploy');
  expect({ seen, asked: await questions() }).toEqual({
    seen: ['start'],
    asked: [expect.stringContaining('untrusted')],
  });
  await approve(id);
  await world.advance(5000);
  expect(await questions()).toEqual(['Ship it?']);
  await approve(id, 'ship');
  await result(id);
  expect(seen).toEqual(['start', 'paid', 'read']);
});
