// client.coordination: sync points, and work that is split, joined and merged.

import { agent } from '../../../../src/app/agent/define.js';
import type { Client } from '../../../../src/app/client/client.js';
import { connect } from '../../../../src/app/client/connect.js';
import { capability } from '../../../../src/core/worker/capability.js';

let client: Client;
beforeEach(async () => {
  client = await connect({ memory: true });
});
afterEach(() => client.close());

const as = (author: string) => client.onBehalfOf({ traceparent: '', author } as never).coordination;

it('lets parties wait for all others or for a quorum', async () => {
  const parties = ['ann', 'ben', 'cy'];
  const all = parties.map((name) => as(name).sync('built', { parties }));
  expect(await Promise.all(all)).toEqual([parties, parties, parties]);
  const enough = ['ann', 'cy'].map((name) => as(name).sync('tested', { parties, atLeast: 2 }));
  expect(await Promise.all(enough)).toEqual([
    ['ann', 'cy'],
    ['ann', 'cy'],
  ]);
  expect(await as('ann').sync('never', { parties, timeoutMs: 50 })).toBeUndefined();
  for (const none of [{}, { parties: [] }])
    await expect(as('ann').sync('empty', none as never)).rejects.toThrow("can arrive in 'parties'");
  await expect(as('dora').sync('built', { parties })).rejects.toThrow("'dora' is not one of its parties");
  await expect(as('ann').sync('built', { parties: ['ann'] })).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' });
});

it('requires exactly the stated quorum for any number of parties', async () => {
  for (const [of, atLeast] of [
    [3, 2],
    [7, 3],
    [7, 5],
    [30, 29],
  ] as const) {
    const parties = Array.from({ length: of }, (_, i) => `p${i}`);
    const name = `${atLeast} of ${of}`;
    const arrived = parties.slice(0, atLeast - 1).map((party) => as(party).sync(name, { parties, atLeast }));
    let isReady = false;
    void arrived[0]?.then(() => {
      isReady = true;
    });
    await client.tasks();
    expect(isReady).toBe(false);
    expect(await as(parties[atLeast - 1]!).sync(name, { parties, atLeast })).toHaveLength(atLeast);
    await Promise.all(arrived);
  }
});

it('splits work, joins its results, and merges them', async () => {
  const count = capability('count').handle((text) => [...new Set(text as string)]);
  const join = capability('join').handle(async (_, context) =>
    context.client.coordination.merge(Object.values(await context.dependencies()), 'union'),
  );
  const running = await agent('ops', [count, join]).start(client);
  const split = await client.coordination.split('count', ['abba', 'cab'], { join: 'join' });
  expect(split.parts).toHaveLength(2);
  expect(await client.result(split.join!)).toEqual(['a', 'b', 'c']);
  await running.stop();
});
