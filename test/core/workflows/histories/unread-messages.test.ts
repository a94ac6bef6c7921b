// The events and inbox messages that a workflow leaves unread become dead letters. Runs on virtual time.
import { agent, NonRetryableError, workflow } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';

const UNREAD = { capability: 'muster-inbox' };
let world: ManualWorld;
let isBroken: boolean;

/** Reads `before` messages, waits for a minute, and reads `after` more. */
const cart = workflow('cart', async ({ before, after }: { before: number; after: number }, flow) => {
  const [inbox, items] = [flow.inbox('items'), [] as unknown[]];
  for (let n = 0; n < before; n++) items.push(await inbox.receive());
  await flow.sleep('pack', 60_000);
  if (isBroken) throw new NonRetryableError('broken');
  for (let n = 0; n < after; n++) items.push(await inbox.receive());
  return items;
});

beforeEach(async () => {
  isBroken = false;
  world = await ManualWorld.open();
  await agent('shop', cart).start(world.client);
});
afterEach(() => world.close());

async function start(before: number, after: number, items: readonly string[]): Promise<string> {
  const { id } = await world.until(world.client.submit(cart, { before, after }, { tenant: 'acme' }));
  for (const item of items) await world.until(world.client.workflows.post(id, 'items', item));
  await world.advance(1000);
  return id;
}

async function deadMessages() {
  await world.advance(80_000);
  const found = await world.client.tasks({ ...UNREAD, states: ['dead'] });
  return Promise.all(found.map(async ({ id }) => (await world.client.task(id))!));
}

it.each(['completes', 'fails', 'is cancelled'])('keeps the unread message of a workflow that %s', async (end) => {
  isBroken = end === 'fails';
  const id = await start(1, 0, ['lamp', 'desk']);
  if (end === 'is cancelled') await world.until(world.client.cancel(id));
  const expected = [{ tenant: 'acme', parameters: { workflow: id, to: 'inbox', name: 'items', data: 'desk' } }];
  expect(await deadMessages()).toMatchObject(expected);
});

describe('an event', () => {
  const checkout = workflow('checkout', async (_, flow) => {
    const paid = await flow.event('paid', { expiresMs: 10_000 });
    await flow.sleep('tidy up', 60_000);
    return paid === undefined ? 'expired' : [paid];
  });
  async function sentAfter(ms: number, data: number | undefined): Promise<string> {
    const { id } = await world.until(world.client.submit(checkout, {}));
    await world.advance(ms);
    expect(await world.until(world.client.workflows.send(id, 'paid', data))).toBe(true);
    return id;
  }
  beforeEach(() => agent('till', checkout).start(world.client));

  it.each([500, undefined])('with the data %s leaves no dead letter if it was read', async (data) => {
    await sentAfter(1000, data);
    expect(await deadMessages()).toEqual([]);
  });

  it('that arrives after its wait has expired is kept, until a workflow without such an event gets it', async () => {
    const id = await sentAfter(20_000, 500);
    const [dead, ...others] = await deadMessages();
    expect([dead!.parameters, ...others]).toMatchObject([{ workflow: id, to: 'event', name: 'paid', data: 500 }]);
    const letters = await DeadLetters.of(world.client.instance);
    const replayTo = async (workflow: string) => {
      await world.until(
        letters.edit(await world.until(letters.show(dead!.id)), { ...(dead!.parameters as object), workflow }),
      );
      await world.until(world.client.deadLetters.replay(UNREAD));
    };
    await replayTo(await sentAfter(1000, 7));
    expect(await deadMessages()).toMatchObject([
      { error: { message: expect.stringContaining('already has an event') } },
    ]);
    const next = await world.until(world.client.submit(checkout, {}));
    await replayTo(next.id);
    expect(await world.until(world.client.result(next))).toEqual([500]);
  });
});

it('makes no dead letter of a message that was read', async () => {
  await start(1, 1, ['lamp', 'desk']);
  expect(await deadMessages()).toEqual([]);
  expect(await world.client.tasks(UNREAD)).toEqual([]);
});

it('posts a replayed message to the workflow that an operator names', async () => {
  await start(0, 0, ['desk']);
  const [dead] = await deadMessages();
  const next = await start(1, 0, []);
  const letters = await DeadLetters.of(world.client.instance);
  const edited = { ...(dead!.parameters as object), workflow: next };
  await world.until(letters.edit(await world.until(letters.show(dead!.id)), edited));
  await world.until(world.client.deadLetters.replay(UNREAD));
  expect(await world.until(world.client.result(next))).toEqual(['desk']);
});

it('delivers a message once if both it and its failed workflow are replayed', async () => {
  isBroken = true;
  const id = await start(0, 1, ['desk']);
  expect(await deadMessages()).toHaveLength(1);
  isBroken = false;
  for (const capability of ['cart', UNREAD.capability])
    await world.until(world.client.deadLetters.replay({ capability }));
  expect(await deadMessages()).toEqual([]);
  expect(await world.until(world.client.result(id))).toEqual(['desk']);
});
