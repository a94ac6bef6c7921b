// Listeners do not run in the sender's async context.
import { AsyncLocalStorage } from 'node:async_hooks';
import { connect } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';

it('calls the listeners of threads and votes outside the context of the sender', async () => {
  const client = await connect({ memory: true });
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
    await client.close();
  }
});
