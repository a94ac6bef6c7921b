// Counting the tasks ahead of a ready task, regardless of outbox order.
import fc from 'fast-check';
import { countAhead, type QueuedTask } from '../../../../src/core/queue/tasks/rules/ahead.js';

const ready = (id: string, readyAt: number, more: Partial<QueuedTask> = {}): QueuedTask => ({
  id,
  capability: 'work',
  priority: 2,
  dispatched: true,
  readyAt,
  ...more,
});

it('orders by ready time, even after a relay moved the oldest task to the back of the outbox', () => {
  const [first, second, third] = [ready('first', 1), ready('second', 2), ready('third', 3)] as const;
  const looked = [second, third, first];
  expect(looked.map(({ id }) => countAhead(looked, id)[2])).toEqual([1, 2, 0]);
});

it('counts more urgent tasks, puts dispatched tasks before undispatched tasks, and ignores other capabilities', () => {
  const others = [
    ready('urgent', 9, { priority: 0, dispatched: false }),
    ready('confirmed', 9),
    ready('other', 1, { capability: 'play' }),
    ready('later', 1, { priority: 3 }),
  ];
  expect(countAhead([...others, ready('own', 5, { dispatched: false })], 'own')).toEqual([1, 0, 1, 0]);
  expect(countAhead([...others, ready('own', 5)], 'own')).toEqual([1, 0, 0, 0]);
  expect(countAhead(others, 'claimed')).toEqual([0, 0, 0, 0]);
});

it('does not depend on outbox order when ready times are distinct', () => {
  const many = fc.uniqueArray(fc.nat(1000), { minLength: 1, maxLength: 30 });
  fc.assert(
    fc.property(many, fc.infiniteStream(fc.nat(1000)), (times, keys) => {
      const tasks = times.map((at) => ready(`t${at}`, at));
      const order = new Map(tasks.map(({ id }) => [id, keys.next().value as number]));
      const mixed = [...tasks].sort((a, b) => order.get(a.id)! - order.get(b.id)!);
      for (const { id, readyAt } of tasks)
        expect(countAhead(mixed, id)[2]).toBe(times.filter((at) => at < readyAt).length);
    }),
  );
});
