// The stages of a walk for what outlives a task: its dead letter, and its workflow history.
import { isUtf8 } from 'node:buffer';
import { deadLetterQueue } from '../../../../base/bus/topology.js';
import { BrokerUnavailable } from '../../../../base/errors/errors.js';
import { fieldsOfBody } from '../../../../base/json/body.js';
import { splitTaskId } from '../../../../base/names.js';
import { NOTIFY_CAPABILITY } from '../../../../core/ports/reserved-names.js';
import type { DeadLetter } from '../../../../core/queue/dead-letters/contract.js';
import { keyOf } from '../../../../core/queue/dead-letters/store.js';
import { workflowOfReceipt } from '../../../../core/workflows/histories/receipts.js';
import { submissionOf } from '../../../../core/workflows/histories/recovery.js';
import { indexSyncOf } from '../../../dead-letters/dead-letters.js';
import { nameOf } from '../../../dead-letters/scan-queue.js';
import { type QueuedLetter, walkQueue } from '../../../dead-letters/walk.js';
import { deleteHistory, historyLines, refsIn, visitBlobs, withBlobs } from './belongings.js';
import type { Fields } from './store.js';
import { selected } from './store.js';
import type { Visit } from './visit.js';

/** Only the message of a dead letter is sure to name its tenant, so this reads the queues, and then the index. */
export async function visitLetters(visit: Visit): Promise<void> {
  const { instance, owns, found, purpose } = visit;
  const { letters } = instance.ports;
  const capabilities = await visit.data[0].capabilities();
  const queues = new Set(await indexSyncOf(instance).queues());
  for (const capability of capabilities) queues.add(deadLetterQueue(instance.config.MUSTER_PREFIX, capability));
  // A queue may have copies of a dead letter, and a disturbed walk starts again.
  const seen = new Set<string>();
  for (const queue of queues) {
    const { isWhole } = await walkQueue(instance.ports, queue, async (some) => {
      const own = await selected(some, (queued) => owns.letter(queued));
      for (const queued of own) {
        if (!seen.has(nameOf(queued.letter))) await visitLetter(visit, queued);
        seen.add(nameOf(queued.letter));
      }
      return { take: some.map((queued) => purpose === 'erase' && own.includes(queued)) };
    });
    if (!isWhole) throw BrokerUnavailable(queue, 'another program keeps reading the queue');
  }
  for await (const page of letters.all()) {
    const unseen = page.filter((letter) => !seen.has(nameOf(letter)));
    for (const letter of await selected(unseen, ({ task }) => owns.task(task)))
      await found('dead_letters', {
        count: 1,
        lines: () => [{ kind: 'dead_letter', letter }],
        erase: () => discard(visit, letter),
      });
  }
}

const discard = ({ instance }: Visit, letter: DeadLetter) =>
  instance.ports.letters.settle([keyOf(letter)], 'discarded');

async function visitLetter(visit: Visit, { letter, message }: QueuedLetter): Promise<void> {
  const { letters, tasks } = visit.instance.ports;
  const { id, task, capability } = letter;
  const edited = (await letters.edited([id])).get(id)?.body;
  const bodies = [message, { body: Buffer.from(edited ?? ''), headers: {} }].map((one) => fieldsOfBody(one));
  const roots = [letter.root, letter.run, task].filter((root) => root !== undefined);
  // With PostgreSQL, visitHistories() has dealt with the history.
  if (task !== undefined && (await tasks.missing([task])).length > 0)
    await visitRemains(visit, task, bodies, visit.instance.ports.postgres === undefined);
  const encoding = isUtf8(message.body) ? 'utf8' : 'base64';
  const line = { kind: 'dead_letter', letter, encoding, body: message.body.toString(encoding), edited };
  const inputs = bodies.map(({ parameters_blob }) => parameters_blob);
  await visit.found('dead_letters', {
    count: 1,
    // A notification may also report on other tenants.
    lines: () => (capability === NOTIFY_CAPABILITY ? [] : withBlobs(visit, roots, [{ ...line, inputs }])),
    erase: () => discard(visit, letter),
  });
}

/** Histories whose task Redis has lost or deleted. Only PostgreSQL knows their tenant, from the submission. */
export async function visitHistories(visit: Visit): Promise<void> {
  const { instance, owns, found } = visit;
  const { workflows, tasks } = instance.ports;
  for await (const page of workflows.scan()) {
    const all = page.map(({ workflow }) => workflow);
    const receipts = await selected(all, (workflow) => owns.task(workflowOfReceipt(workflow)));
    await found('histories', { count: 0, erase: () => Promise.all(receipts.map(({ id }) => workflows.delete(id))) });
    const saved = all.flatMap(({ id, hasTask, isSaved }) => (hasTask && isSaved ? [id] : []));
    for (const id of saved.length === 0 ? [] : await tasks.missing(saved)) {
      const body: Fields = JSON.parse((await submissionOf(instance, id))?.body ?? '{}');
      if (await owns.message({ id, ...body }))
        await visitRemains(visit, id, [body], true, [{ kind: 'submission', task: id, body }]);
    }
  }
}

/** What a task that is no longer stored has left. `bodies`: its messages, the original first. */
async function visitRemains(
  visit: Visit,
  id: string,
  bodies: readonly Fields[],
  exportsHistory: boolean,
  first: readonly object[] = [],
): Promise<void> {
  const { instance } = visit;
  const { tasks, workflows } = instance.ports;
  const root = typeof bodies[0]!.root === 'string' ? bodies[0]!.root : splitTaskId(id).run;
  const inputs = new Set([...refsIn(bodies.map((body) => body.parameters_blob))].map(({ blob }) => blob));
  const isTreeGone = (await tasks.treeTasks(root, { limit: 1 })).tasks.length === 0;
  const lists = [root, splitTaskId(id).run, id];
  await visitBlobs(visit, lists, (blob, list) => inputs.has(blob) || (list === id && (id !== root || isTreeGone)));
  const hasHistory = exportsHistory && (await workflows.find(id)) !== undefined;
  await visit.found('histories', {
    count: Number(hasHistory),
    async *lines() {
      if (!hasHistory) return;
      yield* withBlobs(visit, lists, first);
      yield* withBlobs(visit, lists, historyLines(instance, id));
    },
    erase: () => deleteHistory(instance, id),
  });
}
