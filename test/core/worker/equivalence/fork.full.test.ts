// For random workflows and every position of their histories: a fork runs exactly the steps after that position, and
// with equal answers it has the result of its original.
import { isFinal } from '../../../../src/core/tasks/contract.js';
import { caseCount } from '../../../support/seeds.js';
import { delay, offer, useManualWorld, world } from '../manual-workflows.js';
import { ownMessage } from './execute.js';
import { generate } from './generate.js';
import { answer, type Process, programOffers, Recording, workerOffer } from './offers.js';
import { type Named, operationsOf, range } from './program.js';
import { seeds } from './seeds.js';

useManualWorld();

const process: Process = { isDead: false, isInterrupted: false, now: () => 0, sleep: delay, point: () => undefined };

/** Answers the operations, and resolves to the outcome once the workflow has ended and been compensated. */
async function finish(id: string, operations: readonly Named[]): Promise<unknown> {
  const { client } = world;
  const open = new Set(operations.filter((operation) => 'at' in operation));
  const ended = ({ code }: { code?: string }) => code === 'WORKFLOW_ENDED' || Promise.reject(new Error(code));
  for (let round = 0; !isFinal((await client.task(id))!.status); round++) {
    expect(round).toBeLessThan(500);
    for (const operation of open) if (await answer(client, id, operation).catch(ended)) open.delete(operation);
    await world.advance(500);
  }
  await world.advance(5000);
  const { output, error } = await world.until(client.outcome(id));
  return output ?? ownMessage(error);
}

const workOf = ({ work }: Recording, isWanted = (_name: string) => true): string[] =>
  [...new Set(work.flatMap(({ name, total }) => (isWanted(name) ? `${name} on ${total}` : [])))].sort();

it.each(seeds(caseCount(12)))(
  'forks the program of seed %i at every position',
  async (seed) => {
    const { client } = world;
    const program = generate(seed, { runsAs: 'workflow', size: 7, isTimeless: true });
    const subject = { program, recording: new Recording() };
    const operations = operationsOf(program.body);
    const mismatches: unknown[] = [];
    client.instance.emitter.on(
      (event) => mismatches.push(event),
      (name) => name === 'workflow.mismatch',
    );
    await offer(
      ...programOffers(() => subject, process),
      workerOffer(() => subject, process),
    );
    const { id } = await client.submit('workflow', { subject: 0 }, { retry: { max_attempts: 20, base_ms: 100 } });
    const outcome = await finish(id, operations);
    const original = subject.recording;
    const state = await client.workflows.getState(id);
    const timeline = await client.workflows.steps(id, { limit: 1000 });
    const keys = new Set(original.work.flatMap((run) => run.keys.filter((key) => key !== run.name)));

    for (const position of range(state!.steps + 1)) {
      // A step that failed and ran again counts from its first end. One that a replay would repeat does not count.
      const isKept = (name: string): boolean => {
        const ends = timeline.filter((step) => step.name === name);
        const last = timeline.findLast((step) => step.name === name || step.names?.includes(name));
        return last?.name === name && (ends[0]!.number < position || ends.at(-1)!.number === position);
      };
      subject.recording = new Recording();
      const forking = world.until(client.workflows.fork(id, position));
      if (original.undos.some(({ name }) => timeline.find((step) => step.name === name)!.number <= position)) {
        await expect(forking).rejects.toMatchObject({ code: 'CANNOT_FORK' });
        continue;
      }
      const received = [...original.receivers].flatMap(([step, name]) => (isKept(step) ? name : []));
      const later = operations.filter(({ name }) => !isKept(name) && !received.includes(name));
      const result = await finish((await forking).id, later);
      const { work, undos } = subject.recording;
      expect({ position, result, work: workOf(subject.recording) }).toEqual({
        position,
        result: outcome,
        work: workOf(original, (name) => !isKept(name)),
      });
      expect(undos.map(({ name }) => name).sort()).toEqual(original.undos.map(({ name }) => name).sort());
      expect(work.flatMap((run) => run.keys).filter((key) => keys.has(key))).toEqual([]);
    }
    expect(await client.workflows.getState(id)).toEqual(state);
    expect(mismatches).toEqual([]);
  },
  60_000,
);
