// For random Python workflows and random edits, the check predicts what a deployment then does.
import { Chance } from 'muster/testing';
import { seeds } from '../../core/worker/equivalence/seeds.js';
import { Fleet, type Leaf, type Node } from './fleet.js';

jest.setTimeout(240_000);

const PROGRAMS = 40;
const KINDS = ['step', 'step', 'step', 'task', 'sleep', 'event', 'approval'] as const;

const EDITS: Record<string, (block: Node[], at: number, added: Leaf) => void> = {
  rename: (block, at, { name }) => Object.assign(block[at]!, { name }),
  insert: (block, at, added) => block.splice(at, 0, added),
  remove: (block, at) => block.splice(at, 1),
  patchedInsert: (block, at, added) => block.splice(at, 0, { ...added, ifPatched: true }),
};

const blocksIn = (nodes: Node[]): Node[][] => [
  nodes,
  ...nodes.flatMap((node) => ('blocks' in node ? node.blocks.flatMap(blocksIn) : [])),
];

function generate(chance: Chance) {
  let count = 0;
  const leaf = (): Leaf => ({ kind: chance.one(KINDS), name: `s${++count}` });
  const block = (depth: number): Node[] =>
    Array.from({ length: chance.from(1, 3 - depth) }, (): Node => {
      if (depth === 2 || chance.hit(0.5)) return leaf();
      const kind = chance.one(['loop', 'loop', 'loop', 'all', 'all', 'lock', 'limit'] as const);
      return kind === 'all'
        ? { kind, blocks: [block(depth + 1), block(depth + 1)] }
        : { kind, name: `s${++count}`, rounds: 2, blocks: [block(depth + 1)] };
    });
  const before: Node[] = [...block(0), { kind: 'event', name: 'last' }];
  const after = structuredClone(before);
  const edit = chance.one(Object.keys(EDITS));
  const nodes = chance.one(blocksIn(after));
  EDITS[edit]!(nodes, chance.from(0, nodes.length - 1), leaf());
  return { before, after, edit, answers: chance.from(0, 3) };
}

const hasEffect = (nodes: Node[], step: string): boolean =>
  blocksIn(nodes)
    .flat()
    .some((node) => ['step', 'task'].includes(node.kind) && (node as Leaf).name === step.split('.')[0]);

let fleet: Fleet;
beforeEach(async () => {
  fleet = await Fleet.open();
});
afterEach(() => fleet.close());

it.each(seeds(1).flatMap((seed) => [false, true].map((strict) => [seed, strict] as const)))(
  'seed %i, strict: %s',
  async (seed, strict) => {
    const programs = Array.from({ length: PROGRAMS }, (_, i) => generate(Chance.of(seed, `${strict} ${i}`)));
    const [before, after] = [programs.map((each) => each.before), programs.map((each) => each.after)];
    await fleet.deploy(before, { strict });
    const ids = await Promise.all(programs.map((_, i) => fleet.start(i)));
    const begun = ids.map(async (id, i) => {
      for (let round = 0; round <= programs[i]!.answers; round++) {
        if (round > 0) await fleet.answer(id, (name) => name !== 'last');
        await fleet.rests(id);
      }
    });
    // The agent dies in the middle of the work.
    await Promise.any(ids.map((id) => fleet.rests(id)));
    await fleet.deploy(before, { strict });
    await Promise.all(begun);
    await fleet.kill();
    expect(fleet.mismatches).toEqual([]);
    const open = new Set<string>();
    for (const id of ids) await fleet.answer(id, (name) => !open.add(`${id} ${name}`));
    fleet.forgetEffects();

    const unchanged = await fleet.check(before, { strict });
    expect(ids.map((id) => unchanged.get(id))).toMatchObject(ids.map(() => ({ findings: [], starts: [] })));
    const checked = await fleet.check(after, { strict });
    expect(ids.flatMap((id) => fleet.effects(id))).toEqual([]);

    await fleet.deploy(after, { strict });
    const { ports, taskCommands } = fleet.client.instance;
    await Promise.all(
      ids.map(async (id) => {
        taskCommands.release(await ports.tasks.wake(id));
        // The check assumes that the waits which the new code begins will end.
        do await fleet.rests(id);
        while ((await fleet.answer(id, (name) => !open.has(`${id} ${name}`))).length > 0);
      }),
    );

    for (const [i, id] of ids.entries()) {
      const { before, after, edit } = programs[i]!;
      const { starts, findings } = checked.get(id)!;
      const about = { edit, before: JSON.stringify(before), after: JSON.stringify(after), findings };
      const behind = findings.flatMap(({ kind, step }) => (kind === 'behind' ? [step!] : []));
      const isReported = fleet.mismatches.some((each) => each.startsWith(`${id} behind`));
      const effects = fleet.effects(id).sort();
      if (edit === 'patchedInsert') expect(about).toEqual({ ...about, findings: [] });
      expect({ ...about, isReported }).toEqual({ ...about, isReported: behind.length > 0 });
      if (strict && behind.length > 0)
        expect({ ...about, ran: effects.filter((name) => behind.includes(name)) }).toEqual({ ...about, ran: [] });
      else
        expect({ ...about, effects }).toEqual({
          ...about,
          effects: starts.filter((name) => hasEffect(after, name)).sort(),
        });
    }
    expect([...checked.values()].filter(({ findings }) => findings.length > 0).length).toBeGreaterThan(PROGRAMS / 5);
  },
);
