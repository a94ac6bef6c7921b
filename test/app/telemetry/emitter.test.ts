import type { EventRecord } from '../../../src/app/catalog.js';
import type { Clock } from '../../../src/base/time/clock.js';
import { createEmitter } from '../../../src/core/emitter.js';

function clockAt(now: () => number): Clock {
  return { now, monotonic: () => 0, after: () => () => {} };
}
const ready = { task: 'r1', capability: 'summarise' };
const noon = Date.UTC(2026, 0, 1, 12);

it('delivers events to every listener in order, with time and source', () => {
  const emitter = createEmitter(
    'manager',
    clockAt(() => noon),
  );
  const heard: [string, EventRecord][] = [];
  emitter.on((record) => heard.push(['first', record]));
  emitter.on((record) => heard.push(['second', record]));
  emitter.emit('task.ready', ready);
  const record = { event: 'task.ready', at: '2026-01-01T12:00:00.000Z', source: 'manager', ...ready };
  expect(heard).toEqual([
    ['first', record],
    ['second', record],
  ]);
});

it('does not read the clock without listeners', () => {
  const now = jest.fn(() => noon);
  const emitter = createEmitter('manager', clockAt(now));
  emitter.emit('task.ready', ready);
  const cancel = emitter.on(() => {});
  cancel();
  cancel();
  emitter.emit('task.ready', ready);
  expect(now).not.toHaveBeenCalled();
});

it('gives each event its own timestamp', () => {
  let now = noon;
  const emitter = createEmitter(
    'manager',
    clockAt(() => now),
  );
  const times: string[] = [];
  emitter.on((record) => times.push(record.at));
  emitter.emit('task.ready', ready);
  emitter.emit('task.ready', ready);
  now += 1;
  emitter.emit('task.ready', ready);
  expect(times).toEqual(['2026-01-01T12:00:00.000Z', '2026-01-01T12:00:00.000Z', '2026-01-01T12:00:00.001Z']);
});

it('survives a listener that always throws, and reports it once', () => {
  const emitter = createEmitter(
    'manager',
    clockAt(() => noon),
  );
  const heard: string[] = [];
  emitter.on(function broken() {
    throw new Error('no disk');
  });
  emitter.on((record) => heard.push(record.event === 'loop.failed' ? `${record.loop}: ${record.error}` : record.event));
  emitter.emit('task.ready', ready);
  emitter.emit('task.ready', ready);
  expect(heard).toEqual(['listener broken: Error: no disk', 'task.ready', 'task.ready']);
});

it('finishes an emit with the listeners that it started with', () => {
  const emitter = createEmitter(
    'manager',
    clockAt(() => noon),
  );
  const heard: string[] = [];
  const cancel = emitter.on(() => {
    cancel();
    emitter.on(() => heard.push('new'));
  });
  emitter.on(() => heard.push('old'));
  emitter.emit('task.ready', ready);
  expect(heard).toEqual(['old']);
});

it('treats the same function added twice as two listeners', () => {
  const emitter = createEmitter(
    'manager',
    clockAt(() => noon),
  );
  const listener = jest.fn();
  const cancel = emitter.on(listener);
  emitter.on(listener);
  cancel();
  emitter.emit('task.ready', ready);
  expect(listener).toHaveBeenCalledTimes(1);
});

it('redacts secrets in labels, and leaves the given labels unchanged', () => {
  const emitter = createEmitter(
    'manager',
    clockAt(() => noon),
  );
  const listener = jest.fn();
  emitter.on(listener);
  const labels = Object.freeze({ team: 'web', api_key: 'k', hook: 'https://ann:pw@example.org/' });
  emitter.emit('cost.recorded', { task: 't', root: 't', capability: 'c', used: { usd: 1 }, labels });
  expect(listener.mock.calls[0][0].labels).toEqual({
    team: 'web',
    api_key: '[redacted]',
    hook: 'https://[redacted]@example.org/',
  });
});
