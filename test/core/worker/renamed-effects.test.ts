// A deployment does not repeat a recorded effect under another name, and does not change a recorded value.
import { type Flow, workflow } from 'muster';
import { z } from 'zod';
import { HOUR, offer, result, start, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

let charges: number;
beforeEach(() => {
  charges = 0;
});
const charge = () => ++charges;

type Code = (flow: Flow) => Promise<unknown>;

async function deploy(code: Code): Promise<void> {
  await stopAgents();
  await offer(workflow('order', (_, flow) => code(flow) as never));
}

async function expectHeld(id: string): Promise<void> {
  await world.advance(60_000);
  expect(await world.client.task(id)).toMatchObject({ error: { code: 'WORKFLOW_HELD' } });
  expect(charges).toBe(1);
}

describe('a step that is renamed and moved behind the history', () => {
  const before: Code = async (flow) => {
    await flow.step('charge', charge);
    await flow.event('packed');
  };
  const after: Code = async (flow) => {
    await flow.event('packed');
    await flow.step('take payment', charge);
  };

  async function begin(): Promise<string> {
    await deploy(before);
    const id = await start('order');
    await deploy(after);
    return id;
  }

  it('is held until the earlier code is back', async () => {
    const id = await begin();
    await world.client.workflows.send(id, 'packed');
    await expectHeld(id);
    await deploy(before);
    await result(id);
    expect(charges).toBe(1);
  });

  it('is held after an attempt has reported the recorded step', async () => {
    const id = await begin();
    await world.client.workflows.send(id, 'other');
    await world.client.workflows.pause(id);
    await world.client.workflows.resume(id);
    await world.advance(10_000);
    await deploy(after);
    await world.client.workflows.send(id, 'packed');
    await expectHeld(id);
  });

  it('runs under a patch, and so do the steps after it', async () => {
    const id = await begin();
    await deploy(async (flow) => {
      await flow.event('packed');
      if (flow.patched('pay later')) await flow.step('take payment', charge);
      await flow.sleep('nap', HOUR);
      return flow.step('ship', () => 'shipped');
    });
    await world.client.workflows.send(id, 'packed');
    expect([await result(id), charges]).toEqual(['shipped', 2]);
  });
});

describe('once() inside an unfinished step', () => {
  const paying =
    (key: string, isDone: boolean, patch?: string): Code =>
    (flow) =>
      flow.step(
        'pay',
        async () => {
          if (patch !== undefined) flow.patched(patch);
          await flow.context.once(key, charge);
          if (!isDone) throw new Error('later');
          await flow.context.once('receipt', () => true);
        },
        { retry: { max_attempts: 5, base_ms: 30_000 } },
      );

  async function begin(next: Code): Promise<string> {
    await deploy(paying('charge', false));
    const id = await start('order');
    await deploy(next);
    return id;
  }

  it('is held if it is renamed', async () => {
    const id = await begin(paying('debit', true));
    await expectHeld(id);
    expect((await world.client.task(id))!.error!.message).toMatch(/renamed, or the keys differ.*flow\.patched\('/);
  });

  it('continues with other keys on the agent that has recorded it', async () => {
    const outbox = ['a', 'b', 'c'];
    const sent: string[] = [];
    let failures = 1;
    await deploy((flow) =>
      flow.step('drain', async () => {
        for (const id of [...outbox]) {
          await flow.context.once(id, () => {
            if (id === 'b' && failures-- > 0) throw new Error('unreachable');
            sent.push(id);
          });
          outbox.shift();
        }
      }),
    );
    const id = await start('order');
    await world.advance(60_000);
    expect([(await world.client.task(id))!.status, sent]).toEqual(['completed', ['a', 'b', 'c']]);
  });

  it('continues if it keeps its name', async () => {
    await result(await begin(paying('charge', true)));
    expect(charges).toBe(1);
  });

  it('runs under another name after a patch', async () => {
    await result(await begin(paying('debit', true, 'debit too')));
    expect(charges).toBe(2);
  });
});

it('keeps the first value of a default that was added to a recorded decision', async () => {
  const seen: unknown[] = [];
  const deciding =
    (schema: z.ZodType): Code =>
    async (flow) => {
      seen.push((await flow.decision('review', { schema })).data);
      for (const round of [1, 2, 3]) await flow.sleep(`nap ${round}`, HOUR);
    };
  await deploy(deciding(z.object({ usd: z.number() })));
  const id = await start('order');
  await world.until(world.client.approve(id, { data: { usd: 5 } }));
  await world.advance(10_000);
  await deploy(deciding(z.object({ usd: z.number(), number: z.number().default(charge) })));
  await result(id);
  expect(seen.length).toBeGreaterThan(2);
  expect(new Set(seen.slice(1).map((data) => JSON.stringify(data))).size).toBe(1);
});
