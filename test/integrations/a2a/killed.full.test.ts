// `muster agent remote` is killed while a remote task runs, and another bridge continues that task.
import { remote } from 'muster/a2a';
import { applyEntries, type StreamEntry } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { aFolder, printed, root, run } from '../../support/muster-program.js';
import { world } from '../../support/world.js';
import { Partner } from './partner.js';

it('starts no second remote task, charges once, and cancels the task that was cancelled meanwhile', async () => {
  const partner = await Partner.start(true);
  const w = await world({ settings: { MUSTER_LEASE_MS: 4000 } });
  try {
    await w.manager();
    const environment = Object.fromEntries(Object.entries(w.settings).map(([name, value]) => [name, String(value)]));
    const words = ['agent', 'remote', partner.url, '--as', 'translate', '--id', 'first', '--price', 'usd=1'];
    const first = run(aFolder(), [`${root}/bin/muster.cjs`, ...words], environment);
    await printed(first, 'offers translate');

    const kept = await w.client.submit('translate', { text: 'kept' }, { budget: { usd: 1 } });
    (await partner.turn(1)).artifact([{ text: 'bon' }]);
    const dropped = await w.client.submit('translate', { text: 'dropped' });
    for await (const { type } of w.client.stream(kept)) if (type === 'chunk') break;
    await eventually(
      () => partner.count('SubscribeToTask'),
      (count) => count >= 2,
    );
    first.process.kill('SIGKILL');
    await first.ended;

    partner.turns[0]!.artifact([{ text: 'jour' }], true).end();
    await w.client.cancel(dropped);
    await w.join('second', await remote(partner.url, { as: 'translate', price: { usd: 1 } }));
    expect(await w.client.result(kept)).toMatchObject({ text: 'bonjour' });
    const entries: StreamEntry[] = [];
    for await (const entry of w.client.stream(kept)) entries.push(entry);
    expect(applyEntries(entries).map(({ data }) => data)).toEqual(['bon', 'jour']);
    expect((await w.client.budgets.get(kept))?.spent).toEqual({ usd: 1 });
    await eventually(() => partner.turns[1]!.isCancelled, Boolean);
    expect(partner.count('SendMessage')).toBe(2);
  } finally {
    await w.close();
    await partner.close();
  }
}, 120_000);
