// Compensation and its replay, where only the author or a second run can tell what has taken effect.

import { agent, NonRetryableError, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';
import { StoreUnreachable } from '../../../src/base/errors/errors.js';

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

describe.each([['web-1'], [null]])('a replay after the undo of a step with the result %j', (server) => {
  it.each([true, false])('fails until the workflow states renewKeys: %s', async (renewKeys) => {
    const keys = new Set<string>();
    let isDnsUp = false;
    const deploy = (options: { renewKeys?: boolean }) => {
      const provision = workflow(
        'provision',
        async (_, flow) => {
          await flow.step('create', () => server, { undo: () => undefined });
          await flow.step('install', (key) => void keys.add(key));
          await flow.step('announce', () => (isDnsUp ? null : Promise.reject(new NonRetryableError('DNS is down'))));
        },
        options,
      );
      return agent('ops', [provision]).start(world.client);
    };
    const first = await deploy({});
    const { id } = await world.client.submit('provision', {});
    const replay = async () => {
      await world.advance(60_000);
      isDnsUp = true;
      await world.until(world.client.deadLetters.replay({ ids: [id] }));
      await world.advance(60_000);
      return world.client.task(id);
    };
    expect(await replay()).toMatchObject({ status: 'dead', error: { code: 'REPLAY_UNDECLARED' } });

    await world.until(first.stop());
    await deploy({ renewKeys });
    expect((await replay())?.status).toBe('completed');
    expect(keys.size).toBe(renewKeys ? 2 : 1);
  });
});

it('undoes a write whose outcome was unknown when the workflow was cancelled', async () => {
  const rows = new Set<string>();
  let isReachable = false;
  const write = (key: string): string => {
    rows.add(key);
    if (!isReachable) throw StoreUnreachable('The response to the commit was lost', 'repeat the call');
    return key;
  };
  const book = workflow('book', (_, flow) => flow.step('write', write, { undo: (key) => void rows.delete(key) }));
  await agent('books', [book]).start(world.client);
  const { id } = await world.client.submit(book, {});
  await world.advance(5000);
  await world.until(world.client.cancel(id));
  await world.advance(30_000);
  expect(rows.size).toBe(1);
  isReachable = true;
  await world.advance(60_000);
  expect(rows.size).toBe(0);
});
