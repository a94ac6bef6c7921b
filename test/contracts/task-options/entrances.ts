// Every way to submit a task, by its column in the manual. Each resolves to the task's id, or rejects with the refusal.
import { exchangeName } from '../../../src/base/bus/names.js';
import type { ScheduleSpec } from '../../../src/core/schedules/contract.js';
import type { RunSpec } from '../../../src/core/tasks/contract.js';
import { deliverRow, readRow } from '../../../src/modules/database/outbox/deliver.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { serving } from '../../support/http.js';
import { type Fields, type Stage, WAIT_MS } from './stage.js';

export const sdkName = (field: string): string =>
  field
    .replace('constraints.', '')
    .replace('timeout', 'timeout_ms')
    .replace(/_(.)/g, (_, letter) => letter.toUpperCase());

/** A task that fails after a while, and for which `after` can wait. */
const FIRST = {
  key: 'first',
  capability: 'work',
  parameters: { ms: WAIT_MS, fails: true },
  retry: { max_attempts: 1 },
};

/** Outside a run, `after` names tasks that are already stored. */
async function withStoredDependency({ fleet, client }: Stage, task: Fields): Promise<Fields> {
  if (task.after === undefined) return task;
  const run = await fleet.until(client.run({ id: 'run', tasks: [FIRST] }));
  return { ...task, after: run.tasks };
}

async function publish(
  { fleet, client }: Stage,
  kind: 'task' | 'agent',
  routingKey: string,
  task: Fields,
): Promise<string> {
  const { ports, config } = client.instance;
  const id = String(task.id ?? 'published');
  const body = Buffer.from(JSON.stringify({ ...task, id }));
  await fleet.until(ports.bus.publish({ exchange: exchangeName(config.MUSTER_PREFIX, kind), routingKey, body }));
  const letters = await DeadLetters.of(client.instance, 'test');
  await fleet.pass(500);
  const refusal = (await fleet.until(letters.select({}))).find((letter) => letter.task === undefined);
  if (refusal !== undefined) throw refusal.error;
  return id;
}

export const ENTRANCES: Record<string, (stage: Stage, task: Fields) => Promise<string>> = {
  async SDK(stage, task) {
    const { capability, parameters, constraints, ...fields } = await withStoredDependency(stage, task);
    const options = Object.entries({ ...fields, ...(constraints as Fields) }).map(([field, value]) => [
      sdkName(field),
      field === 'timeout' ? Number(value) * 1000 : value,
    ]);
    return (await stage.fleet.until(stage.client.submit(String(capability), parameters, Object.fromEntries(options))))
      .id;
  },

  async HTTP(stage, task) {
    const api = await serving(stage.client);
    try {
      const { status, body } = await api.ask('POST /api/v1/tasks', { body: await withStoredDependency(stage, task) });
      if (status >= 400) throw Object.assign(new Error(body.detail), { code: body.code });
      return body.id;
    } finally {
      await api.stop();
    }
  },

  'Topic exchange': (stage, task) => publish(stage, 'task', `task.${task.capability}.p2`, task),

  'Direct exchange': (stage, task) => publish(stage, 'agent', String(task.assigned_to ?? 'ann'), task),

  async 'Task of a run'({ fleet, client }, task) {
    const tasks = task.after === undefined ? [task] : [FIRST, task];
    return (await fleet.until(client.run({ id: 'run', tasks } as RunSpec))).tasks.at(-1)!;
  },

  async Schedule({ fleet, client }, task) {
    await client.schedules.add({ name: 'often', every_ms: 1000, task } as ScheduleSpec);
    const id = await fleet.until(async () => (await client.schedules.get('often'))?.last_task);
    await client.schedules.pause('often');
    return id!;
  },

  /** What the relay does with a row that it has read from PostgreSQL. */
  async Outbox({ fleet, client }, { id = 'row', capability, parameters, order_key, parent, ...options }) {
    const row = readRow(JSON.stringify({ id, capability, parameters, order_key, options, origin: { parent } }));
    return (await fleet.until(deliverRow(client.instance, row)))!;
  },
};
