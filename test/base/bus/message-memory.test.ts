// Consumers take turns with large messages.
import { MessageMemory } from '../../../src/base/bus/message-memory.js';
import type { IncomingMessage } from '../../../src/base/bus/port.js';

function stage() {
  const memory = new MessageMemory(1_000_000);
  const started: string[] = [];
  const ends = new Map<string, () => void>();
  const take = (consumer: string, name: string, bytes: number): Promise<void> =>
    memory.run(consumer, { body: Buffer.alloc(bytes), headers: {} } as unknown as IncomingMessage, () => {
      started.push(name);
      return new Promise((resolve) => ends.set(name, resolve));
    });
  return { started, ends, take };
}

it('starts the messages of a consumer in their order, as memory becomes free', async () => {
  const { started, ends, take } = stage();
  const [first] = [take('runs', 'a', 10_000), take('runs', 'b', 10_000), take('runs', 'small', 10)];
  expect(started).toEqual(['a']);
  ends.get('a')!();
  await first;
  expect(started).toEqual(['a', 'b', 'small']);
});

it('lets a consumer start one message while another holds the memory', () => {
  const { started, take } = stage();
  void [take('runs', 'run', 100_000), take('results', 'first', 10_000), take('results', 'second', 10_000)];
  expect(started).toEqual(['run', 'first']);
});
