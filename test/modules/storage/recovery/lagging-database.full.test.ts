// PostgreSQL loses its latest commits. No step or undo that they recorded runs again before a person has decided.
import { capability, NonRetryableError, workflow } from 'muster';
import { Chance } from '../../../../src/interfaces/testing/index.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { caseCount, testSeeds } from '../../../support/seeds.js';
import { type World, world } from '../../../support/world.js';
import { copyHistories, heldBy } from './snapshots.js';

jest.setTimeout(60_000);

const STEPS = ['book', 'charge', 'pack', 'ship'];

describeWithPostgres('a failover to a lagging PostgreSQL', () => {
  let w: World;
  let effects: string[];
  let during: Record<string, () => Promise<unknown>>;
  let failOver: () => Promise<void>;
  const replicate = async () => {
    failOver = await copyHistories(w);
  };
  const act = async (name: string): Promise<null> => {
    if (!effects.includes(name)) await during[name]?.();
    effects.push(name);
    return null;
  };

  beforeAll(async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    await w.manager();
    await w.join('ann', [
      workflow('order', async (_, flow) => {
        for (const name of STEPS) await flow.step(name, () => act(name), { undo: () => act(`un${name}`) });
        if ((await flow.event('fate')) === 'dead') throw new NonRetryableError('Sold out');
      }),
      workflow('mail', (_, flow) => flow.step('send', () => act('send'))),
      capability('ask').handle(async (_, context) => {
        await act('begin');
        await context.sleep('nap', 1);
        await context.approval('first', { question: 'Continue?' });
      }),
    ]);
  });
  beforeEach(() => {
    effects = [];
    during = {};
  });
  afterAll(() => w.close());

  const waitsFor = (id: string, target: string) =>
    eventually(
      () => w.client.task(id),
      (task) => task?.waiting_for.includes(target) === true,
    );

  const cases = testSeeds(caseCount(9)).flatMap((seed) =>
    ['running', 'waiting'].map((state) => [state, seed] as const),
  );
  it.each(cases)('holds a %s workflow, even if messages fill its history again (seed %i)', async (state, seed) => {
    const chance = new Chance(seed);
    const kept = chance.one([0, 1, 2]);
    const { id } = await w.client.submit('order', {}, { requiresApproval: true });
    const lose = async () => {
      await failOver();
      for (let left = chance.one([0, 2, 4, 12]); left > 0; left--) await w.client.workflows.post(id, 'notes', left);
    };
    during = { [STEPS[kept]!]: replicate, ...(state === 'running' && { ship: lose }) };
    await w.client.approve(id);
    if (state === 'waiting') {
      await waitsFor(id, '#event:fate');
      await lose();
    } else await eventually(() => effects.includes('ship'), Boolean);
    await w.client.workflows.send(id, 'fate', 'completed');
    const key = await heldBy(w, id);
    expect(effects).toEqual(STEPS);

    // A caller that means the workflow's own approval does not release it.
    expect(await w.client.approve(id)).toBe(false);
    await w.client.approve(id, { key });
    await w.client.result(id);
    expect(effects[STEPS.length]).toBe(STEPS[kept]);
  });

  it.each(['before', 'during', 'after'])('holds a workflow whose event is lost %s its steps', async (when) => {
    const { id } = await w.client.submit('order', {}, { requiresApproval: true });
    const loseEvent = async () => {
      await replicate();
      await w.client.workflows.send(id, 'unread', 'lost');
      await failOver();
    };
    if (when === 'before') await loseEvent();
    if (when === 'during') during = { charge: loseEvent };
    await w.client.approve(id);
    if (when !== 'before') await waitsFor(id, '#event:fate');
    if (when === 'after') await loseEvent();
    // The manager's next check, which would come after a minute.
    await w.client.instance.ports.workflows.scheduleCheck(id, 0);
    await eventually(
      () => w.client.task(id),
      (task) => task!.waiting_for[0]?.includes('#history:') === true,
    );
    const key = await heldBy(w, id);
    await w.client.workflows.send(id, 'fate', 'completed');
    await w.client.approve(id, { key });
    await w.client.result(id);
    expect(effects).toEqual(STEPS);
  });

  it('holds a workflow whose submission is lost during its first step', async () => {
    await replicate();
    const submitted = w.client.submit('mail', {});
    during = { send: () => submitted.then(failOver) };
    await heldBy(w, (await submitted).id);
    expect(effects).toEqual(['send']);
  });

  it('holds a compensation, and a refusal ends it', async () => {
    during = { unship: replicate, uncharge: () => failOver() };
    const { id } = await w.client.submit('order', {});
    await w.client.workflows.send(id, 'fate', 'dead');
    const undo = `${id}.undo-1`;
    await w.client.refuse(undo, { key: await heldBy(w, undo), reason: 'done by hand' });
    expect(await w.client.outcome(undo)).toMatchObject({ status: 'cancelled' });
    expect(effects).toEqual([...STEPS, 'unship', 'unpack', 'uncharge']);
  });

  it('holds a plain handler whose whole history is lost', async () => {
    during = { begin: replicate };
    const { id } = await w.client.submit('ask', {});
    await waitsFor(id, '#approval:first');
    await failOver();
    await w.client.approve(id);
    await w.client.approve(id, { key: await heldBy(w, id) });
    expect(await w.client.outcome(id)).toMatchObject({ status: 'completed' });
  });

  it('holds no workflow that has lost nothing', async () => {
    const { id } = await w.client.submit('order', {});
    await waitsFor(id, '#event:fate');
    await replicate();
    await failOver();
    await w.client.workflows.send(id, 'fate', 'completed');
    await w.client.result(id);
    expect(effects).toEqual(STEPS);
  });
});
