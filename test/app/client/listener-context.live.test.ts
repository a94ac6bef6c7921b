// Listeners do not run in the sender's async context, in memory or on real servers.
import { AsyncLocalStorage } from 'node:async_hooks';
import { connect } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { world } from '../../support/world.js';

it.each(['memory', 'servers'])('in %s', async (mode) => {
  const fleet = mode === 'servers' ? await world() : undefined;
  const client = fleet?.client ?? (await connect({ memory: true }));
  try {
    const storage = new AsyncLocalStorage<string>();
    const seen: string[] = [];
    const ben = client.onBehalfOf({ traceparent: '', author: 'ben' });
    await ben.threads.listen(() => void seen.push(`message: ${storage.getStore()}`));
    await ben.votes.answer(() => void seen.push(`vote: ${storage.getStore()}`));
    const thread = await client.threads.open('t', { with: ['ben'] });
    // The first of each may be found by the initial read instead of a notification.
    for (const count of [2, 4]) {
      await storage.run('sender', async () => {
        await thread.send('hello');
        await client.votes.open('Ship?', { voters: ['ben'] });
      });
      await eventually(
        async () => seen.length,
        (length) => length === count,
      );
    }
    expect(new Set(seen)).toEqual(new Set(['message: undefined', 'vote: undefined']));
  } finally {
    await (fleet ?? client).close();
  }
});
