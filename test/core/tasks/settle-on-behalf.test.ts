// Settling attempts on behalf of agents: what is reported if another process settled first.
import { Client } from '../../../src/app/client/client.js';
import { configOf } from '../../../src/app/client/connect.js';
import { Instance } from '../../../src/app/instance.js';
import { MemoryWorld, portsOf } from '../../../src/app/memory-stores.js';
import type { AttemptEnd } from '../../../src/core/queue/attempt/rules/verdict.js';
import { heldAttempt, settleFor, settleForDeps } from '../../../src/core/tasks/on-behalf/settle.js';

const error = { code: 'TIMED_OUT', message: 'too slow' };

it.each<[string, AttemptEnd, string[]]>([
  ['two managers end the same overdue attempt: no late report of the agent', { kind: 'timed_out', error }, []],
  ['an agent reports twice: the second report is late', { kind: 'failed', error, retryable: true }, ['task.stale']],
])('%s', async (_, end, expected) => {
  const ports = portsOf(new MemoryWorld());
  const instance = await Instance.open(ports, configOf({ memory: true }), 'manager');
  const { id } = await new Client(instance, async () => undefined).submit('build');
  const claimed = await ports.tasks.claim({ id, holder: 'ann-1', redelivered: false });
  if (claimed.outcome !== 'granted') throw new Error(`It was not granted: ${claimed.outcome}`);
  const held = await heldAttempt(ports.tasks, (await ports.tasks.find(id))!, 'ann-1', claimed);
  const parts = await settleForDeps(instance);
  const events: string[] = [];
  instance.emitter.on(({ event }) => events.push(event));
  expect([await settleFor(parts, held, end), await settleFor(parts, held, end)]).toEqual(['settled', 'stale']);
  expect(events.filter((event) => event === 'task.stale')).toEqual(expected);
  await instance.close();
  await ports.close();
});
