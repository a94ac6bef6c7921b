// Compares the history of a random run with a ledger that its handlers and its operator have kept.
import { capability, workflow } from 'muster';
import { storeReader } from '../../../../src/app/stores.js';
import { isFinal, type Task } from '../../../../src/core/tasks/contract.js';
import { Chance } from '../../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { readExecution } from '../../../../src/modules/views/executions/read.js';
import type { HistoryEvent } from '../../../../src/modules/views/history/contract.js';
import {
  final,
  offer,
  replay as replayTask,
  start,
  useManualWorld,
  world,
} from '../../../core/worker/manual-workflows.js';
import { caseCount, testSeeds } from '../../../support/seeds.js';

useManualWorld();

const KEYS = ['a', 'b', 'c', 'd', 'e'];
const MAX_ATTEMPTS = 3;
const ROUNDS = 10;

/** The lines of the ledger that an event stands for. */
function linesOf({ kind, attempts, error, by, reason, changes }: HistoryEvent): string[] {
  if (kind === 'submitted' || kind === 'waited') return [];
  if (kind === 'failed' || kind === 'completed') {
    const numbers = Array.from({ length: attempts!.last - attempts!.first + 1 }, (_, i) => attempts!.first + i);
    return numbers.map((number) => `attempt ${number} ${error?.message ?? 'completed'}`);
  }
  const changed = changes?.map(({ path, before, after }) => `${path} ${before} ${after}`);
  return [[kind, by, reason, changed].filter((part) => part !== undefined).join(' ')];
}

it.each(testSeeds(caseCount(30)))('tells what has happened, with seed %d', async (seed) => {
  const chance = new Chance(seed);
  const pick = <T>(all: readonly T[]): T => all[Math.floor(chance.next() * all.length)]!;
  const ledger = new Map(KEYS.map((key) => [`night.${key}`, [] as string[]]));
  const write = (id: string, line: string) => ledger.get(id)!.push(line);
  const countOf = (id: string, pattern: RegExp) => ledger.get(id)!.filter((line) => pattern.test(line)).length;
  const asked = new Set<string>();

  const work = capability('work', {
    retry: { max_attempts: MAX_ATTEMPTS, base_ms: 10 },
    breaker: false,
    labelFields: ['repo'],
  });
  await offer(
    work.handle(async (input, { id, approval }) => {
      if ((input as { asks: boolean }).asks && !asked.has(id)) {
        asked.add(id);
        await approval('go');
      }
      const fate = pick(['completed', 'busy', 'busy', 'busy', 'slow', 'slow', 'wrong']);
      write(id, `attempt ${countOf(id, /^attempt/) + 1} ${fate}`);
      if (fate === 'completed') return null;
      const sinceReplay = ledger.get(id)!.join('\n').split('replayed').at(-1)!;
      if (fate === 'wrong') write(id, 'died not_retryable');
      else if (sinceReplay.match(/^attempt/gm)!.length === MAX_ATTEMPTS) write(id, 'died attempts_exhausted');
      throw fate === 'wrong' ? final(fate) : new Error(fate);
    }),
  );
  const { client } = world;
  const tasks = KEYS.map((key) => ({
    key,
    capability: 'work',
    parameters: { version: 0, asks: chance.next() < 0.3, ...(key === 'a' && { repo: 'ledger' }) },
    constraints: { requires_approval: chance.next() < 0.4 },
  }));
  // Only one task has the label, which it gets once the manager knows the capability.
  await world.advance(10_000);
  await client.run({ id: 'night', tasks });
  const letters = await world.until(DeadLetters.of(client.instance, 'ann'));
  const read = () => world.until(client.tasks({ run: 'night' }));
  let repairs = 0;

  const replay = (some: readonly Task[], filter: object) => {
    for (const { id } of some) write(id, 'replayed ann');
    repairs += some.length;
    return letters.replay({ filter });
  };
  const skip = ({ id, status }: Task) => {
    write(id, 'skipped bob flaky');
    if (status === 'dead') repairs += 1;
    return client.skip(id, { by: 'bob', reason: 'flaky' });
  };
  const edit = async ({ id, parameters }: Task) => {
    const version = countOf(id, /^edited/);
    write(id, `edited ann version ${version} ${version + 1}`);
    return letters.edit(await letters.show(id), { ...(parameters as object), version: version + 1 });
  };
  const ofWaiting = (task: Task): (() => Promise<unknown>)[] => {
    const { id, status, priority } = task;
    const key = status === 'suspended' ? 'go' : undefined;
    const to = priority === 'P0' ? 'P1' : 'P0';
    const act = (line: string, run: () => Promise<unknown>) => () => {
      write(id, line);
      return run();
    };
    const approve = act('approved bob fine', () => client.approve(id, { by: 'bob', key, note: 'fine' }));
    return [
      approve,
      approve,
      approve,
      act('refused bob risky', () => client.refuse(id, { by: 'bob', key, reason: 'risky' })),
      act(`cancelled ${client.identity}`, () => client.cancel(id)),
      act(`reprioritized ${client.identity}`, () => client.setPriority(id, to)),
      () => skip(task),
    ];
  };

  for (let round = 0; round < ROUNDS; round++) {
    await world.advance(5000);
    const all = await read();
    const dead = all.filter(({ status }) => status === 'dead');
    const task = pick(all.filter(({ status }) => status === 'dead' || !isFinal(status)));
    if (task === undefined) break;
    const ofDead = [
      () => replay([task], { task: task.id }),
      () => replay(dead, { labels: { repo: 'ledger' } }),
      () => edit(task),
      () => edit(task),
      () => skip(task),
    ];
    await world.until(pick(task.status === 'dead' ? ofDead : ofWaiting(task))());
  }
  await world.advance(5000);

  const history = (await world.until(client.history('night')))!;
  const told = [...ledger.keys()].map((id) =>
    history.events.filter(({ tasks }) => tasks.includes(id)).flatMap(linesOf),
  );
  expect(told).toEqual([...ledger.values()]);
  const times = history.events.map(({ at }) => at);
  expect(times).toEqual(times.toSorted());
  expect(await world.until(client.history({ labels: { repo: 'ledger' } }))).toEqual(history);

  const stored = await read();
  const isOpen = ({ status }: Task) => status === 'dead' || !isFinal(status);
  expect(history.open.map(({ id }) => id).sort()).toEqual(stored.filter(isOpen).map(({ id }) => id));
  const total = (pattern: RegExp) => [...ledger.keys()].reduce((sum, id) => sum + countOf(id, pattern), 0);
  // An attempt that has not got past its approval has no line.
  const unwritten = [...asked].filter((id) => countOf(id, /^attempt/) === 0).length;
  expect(history.total).toEqual({
    tasks: KEYS.length,
    attempts: total(/^attempt/) + unwritten,
    deaths: total(/^died/),
    replays: total(/^replayed/),
  });
  expect((await client.runState('night'))!.repairs ?? 0).toBe(repairs);
  for (const { task, attempts } of await world.until(letters.select({ run: 'night' })))
    expect(attempts).toBe(countOf(task!, /^attempt/));
  const { nodes } = (await world.until(readExecution(storeReader(client.instance), 'night')))!;
  for (const id of ledger.keys())
    expect(nodes.find((node) => node.id === id)!.attempts ?? 1).toBe(Math.max(1, countOf(id, /^attempt/)));
});

it.each(testSeeds(caseCount(20)))('tells each pass of a workflow in its order, with seed %d', async (seed) => {
  const chance = new Chance(seed);
  const ledger: string[] = [];
  const write = (line: string): void => void ledger.push(line);
  const steps = KEYS.map((name) => ({ name, isTask: chance.next() < 0.3, canUndo: chance.next() < 0.5 }));
  const echo = capability('echo').handle(() => write('subtask'));
  const saga = workflow(
    'saga',
    async (_, flow) => {
      for (const { name, isTask, canUndo } of steps) {
        const code = (): void => {
          const fails = chance.next() < 0.3;
          write(`step '${name}' ${fails ? 'failed' : 'completed'}`);
          if (fails) throw final('wrong');
        };
        if (isTask) await flow.task(name, 'echo', {});
        else await flow.step(name, code, canUndo ? { undo: () => write(`undid '${name}'`) } : {});
      }
    },
    { renewKeys: true },
  );
  await offer(saga, echo);
  const id = await start('saga');
  let earlier: readonly HistoryEvent[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const { events, open } = (await world.until(world.client.history(id)))!;
    expect(events.slice(0, earlier.length)).toEqual(earlier);
    const told = events.flatMap(({ text }) => {
      if (text.startsWith('undid')) return text.match(/'\w'/g)!.map((name) => `undid ${name}`);
      return text === 'submitted: echo' ? 'subtask' : (/^step '\w' \w+/.exec(text) ?? []);
    });
    expect(told).toEqual(ledger);
    if (open.length === 0) break;
    earlier = events;
    await replayTask(id);
    await world.advance(5000);
  }
});
