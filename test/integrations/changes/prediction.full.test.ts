// For random workflows and random edits, the check predicts exactly what a deployment then does.
import { agent, capability, type Flow, workflow } from 'muster';
import { Chance, type CheckedWorkflow, checkWorkflows } from 'muster/testing';
import { readProgress } from '../../../src/core/workflows/histories/read-progress.js';
import { shownStep } from '../../../src/integrations/ai/history/model-steps.js';
import { seeds } from '../../core/worker/equivalence/seeds.js';
import { offer, stopAgents, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { caseCount } from '../../support/seeds.js';

useManualWorld();

const PROGRAMS = caseCount(80);
const KINDS = ['step', 'step', 'step', 'task', 'once', 'sleep', 'event', 'approval'] as const;

interface Leaf {
  kind: (typeof KINDS)[number];
  name: string;
  question?: string;
  /** Only where flow.patched() has this value. */
  ifPatched?: boolean;
}
type Node = Leaf | { kind: 'loop' | 'lock'; name: string; blocks: [Node[]] } | { kind: 'all'; blocks: Node[][] };
type Edit = (block: Node[], at: number, added: Leaf) => void;

const EDITS: Record<string, Edit> = {
  none: () => undefined,
  rename: (block, at, { name }) => Object.assign(block[at]!, { name }),
  insert: (block, at, added) => block.splice(at, 0, added),
  remove: (block, at) => block.splice(at, 1),
  reword: (block, at) => Object.assign(block[at]!, { question: 'Really?' }),
  parallel: (block, at, added) => block.splice(at, 1, { kind: 'all', blocks: [[block[at]!], [added]] }),
  patchedInsert: (block, at, added) => block.splice(at, 0, { ...added, ifPatched: true }),
};

function generate(chance: Chance) {
  let count = 0;
  const leaf = (): Leaf => ({ kind: chance.one(KINDS), name: `s${++count}` });
  const block = (depth: number): Node[] =>
    Array.from({ length: chance.from(1, 4 - depth) }, (): Node => {
      if (depth === 2 || chance.hit(0.6)) return leaf();
      const kind = chance.one(['loop', 'loop', 'all', 'all', 'lock'] as const);
      return kind === 'all'
        ? { kind, blocks: [block(depth + 1), block(depth + 1)] }
        : { kind, name: `s${++count}`, blocks: [block(depth + 1)] };
    });
  const before: Node[] = [...block(0), { kind: 'event', name: 'last' }];
  const after = structuredClone(before);
  const edits = Array.from({ length: chance.from(1, 2) }, () => chance.one(Object.keys(EDITS)));
  const blocksIn = (nodes: Node[]): Node[][] => [
    nodes,
    ...nodes.flatMap((node) => ('blocks' in node ? node.blocks.flatMap(blocksIn) : [])),
  ];
  for (const edit of edits) {
    const nodes = chance.one(blocksIn(after).filter(({ length }) => length > 0));
    if (nodes !== undefined) EDITS[edit]!(nodes, chance.from(0, nodes.length - 1), leaf());
  }
  return { before, after, edits, answers: chance.from(0, 6) };
}

function codeOf(programs: readonly Node[][], ran: Map<string, string[]>, strict = false) {
  const note = (id: string, name: string) => ran.set(id, [...(ran.get(id) ?? []), name]).size;
  async function run(flow: Flow, nodes: readonly Node[], path: string): Promise<void> {
    for (const node of nodes) {
      if (node.kind === 'all') await Promise.all(node.blocks.map((block) => run(flow, block, path)));
      else if (node.kind === 'loop') for (const round of [1, 2, 3]) await run(flow, node.blocks[0], `${path}.${round}`);
      else if (node.kind === 'lock')
        await flow.context.lock(`test:${flow.id}-${node.name}${path}`, () => run(flow, node.blocks[0], path));
      else await perform(flow, node as Leaf, path);
    }
  }
  function perform(flow: Flow, { kind, name: own, question = 'Continue?', ifPatched }: Leaf, path: string) {
    const name = own + path;
    if (ifPatched !== undefined && flow.patched(own) !== ifPatched) return undefined;
    if (kind === 'step') return flow.step(name, () => note(flow.id, name));
    if (kind === 'once') return flow.context.once(name, () => note(flow.id, name));
    if (kind === 'task') return flow.task(name, 'work', { id: flow.id, name });
    return kind === 'sleep'
      ? flow.sleep(name, 50)
      : kind === 'event'
        ? flow.event(name)
        : flow.approval(name, { question });
  }
  return [
    workflow('random', (index, flow) => run(flow, programs[index as number]!, '').then(() => null), { strict }),
    capability('work').handle((input) => note(Object(input).id, Object(input).name)),
  ];
}

/** Ends the open waits of a workflow that `mayEnd` accepts, and returns their names. */
async function answer(id: string, mayEnd: (name: string) => boolean): Promise<string[]> {
  const { workflows, instance } = world.client;
  const progress = await readProgress(instance.ports.workflows, (await instance.ports.workflows.find(id))!);
  const ended: string[] = [];
  for (const { step, for: kind } of (await workflows.getState(id))!.status === 'completed'
    ? []
    : progress.waits.values()) {
    if (!['event', 'approval'].includes(kind) || !mayEnd(step)) continue;
    const isNew = await (kind === 'event' ? workflows.send(id, step) : world.client.approve(id, { key: step }));
    if (isNew) ended.push(step);
  }
  return ended;
}

it.each(seeds(1).flatMap((seed) => [false, true].map((strict) => [seed, strict] as const)))(
  'seed %i, strict: %s',
  async (seed, strict) => {
    const programs = Array.from({ length: PROGRAMS }, (_, i) => generate(Chance.of(seed, `program ${i}`)));
    const ran = new Map<string, string[]>();
    await offer(
      ...codeOf(
        programs.map(({ before }) => before),
        ran,
      ),
    );
    const ids = await Promise.all(programs.map(async (_, i) => (await world.client.submit('random', i)).id));
    for (let round = 0; round <= 6; round++) {
      await world.advance(30_000);
      for (const [i, id] of ids.entries())
        if (round < programs[i]!.answers) await answer(id, (name) => name !== 'last');
    }
    const open = new Set<string>();
    for (const id of ids) await answer(id, (name) => !open.add(`${id} ${name}`));
    await stopAgents();
    ran.clear();
    expect((await world.client.workflows.list()).flatMap(({ error }) => error ?? [])).toEqual([]);

    const checked = new Map<string, CheckedWorkflow>();
    const unchanged = await checkWorkflows(
      codeOf(
        programs.map(({ before }) => before),
        ran,
        strict,
      ),
      { from: world.client },
    );
    expect(unchanged).toMatchObject({ safe: true, checked: PROGRAMS });
    const changed = codeOf(
      programs.map(({ after }) => after),
      ran,
      strict,
    );
    await checkWorkflows(changed, { from: world.client, onWorkflow: (each) => checked.set(each.id, each) });
    expect(ran.size).toBe(0);

    const reported = new Map(ids.map((id) => [id, new Set<string>()]));
    const deployed = await agent('deployed', changed, { concurrency: PROGRAMS }).start(world.client);
    deployed.instance.emitter.on((event) => {
      if (event.event === 'workflow.mismatch' && event.kind === 'behind') reported.get(event.workflow)!.add(event.step);
    });
    const { ports, taskCommands } = world.client.instance;
    for (const id of ids) taskCommands.release(await ports.tasks.wake(id));
    // The check assumes that the waits which the new code begins will end. It stops at an open one, even if reworded.
    for (let isBusy = true; isBusy;) {
      await world.advance(30_000);
      const ended = await Promise.all(ids.map((id) => answer(id, (name) => !open.has(`${id} ${name}`))));
      isBusy = ended.flat().length > 0;
    }
    await world.until(deployed.stop());

    for (const [i, id] of ids.entries()) {
      const { before, after, edits } = programs[i]!;
      const { starts, findings } = checked.get(id)!;
      const behind = findings.flatMap(({ kind, step }) => (kind === 'behind' ? [step!] : []));
      const about = { edits, before: JSON.stringify(before), after: JSON.stringify(after), findings };
      const effects = (ran.get(id) ?? []).sort();
      const predicted = starts
        .map(shownStep)
        .filter((name) => hasEffect(after, name.split('.')[0]!))
        .sort();
      if (edits.every((edit) => edit === 'none' || edit === 'patchedInsert'))
        expect(about).toEqual({ ...about, findings: [] });
      expect({ ...about, isReported: reported.get(id)!.size > 0 }).toEqual({ ...about, isReported: behind.length > 0 });
      if (strict && behind.length > 0)
        expect({ ...about, ran: effects.filter((name) => behind.map(shownStep).includes(name)) }).toEqual({
          ...about,
          ran: [],
        });
      else expect({ ...about, effects }).toEqual({ ...about, effects: predicted });
    }
    expect([...checked.values()].filter(({ findings }) => findings.length > 0).length).toBeGreaterThan(PROGRAMS / 5);
  },
);

const hasEffect = (nodes: readonly Node[], name: string): boolean =>
  nodes.some((node) =>
    'blocks' in node
      ? hasEffect(node.blocks.flat(), name)
      : node.name === name && ['step', 'once', 'task'].includes(node.kind),
  );
